/// An iterator over the tokens of a subject.
///
/// The empty subject has one empty token. The iterator and its tokens borrow the subject's memory.
struct SubjectTokens: IteratorProtocol {
    private let subject: UnsafeRawBufferPointer
    private var offset = 0

    init(_ subject: UnsafeRawBufferPointer) { self.subject = subject }

    var isAtEnd: Bool { offset > subject.count }

    mutating func next() -> UnsafeRawBufferPointer? {
        guard !isAtEnd else { return nil }
        let start = offset
        while offset < subject.count, subject[offset] != Subject.separator { offset += 1 }
        let token = UnsafeRawBufferPointer(rebasing: subject[start..<offset])
        offset += 1
        return token
    }
}
