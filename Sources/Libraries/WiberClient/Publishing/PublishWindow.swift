import NIOCore

/// The messages of a ``Publisher`` that have no outcome yet, oldest first.
struct PublishWindow {
    struct Entry {
        let publication: Publication
        let receipt: PendingReceipt
        let sentAt: ContinuousClock.Instant
        /// Whether the server may have the message, and has not refused it.
        var mayBeStored = true
    }

    private static let bytesMax = 8 << 20

    private let size: Int
    /// A finished entry is `nil` until all older ones are finished too.
    private var entries = CircularBuffer<Entry?>()
    private var firstNumber = 0
    private var bytes = 0

    /// The connection's epoch when the oldest entry was sent.
    var epoch: UInt64 = 0
    /// Whether new messages must wait, so that they cannot overtake the ones that are sent again.
    var isRecovering = false
    /// The first error with which a message has finished.
    private(set) var failure: WiberError?

    init(size: Int) { self.size = size }

    var isEmpty: Bool { entries.isEmpty }
    var hasSpace: Bool { !isRecovering && entries.count < size && bytes < Self.bytesMax }
    var nextNumber: Int { firstNumber + entries.count }
    var oldest: (number: Int, entry: Entry)? { self[firstNumber].map { (firstNumber, $0) } }

    subscript(number: Int) -> Entry? {
        (firstNumber..<nextNumber).contains(number) ? entries[offset: number - firstNumber] : nil
    }

    func hasMessage(on subject: String) -> Bool {
        entries.contains { $0?.publication.message.subject.hasSameBytes(as: subject) == true }
    }

    mutating func append(_ entry: Entry) {
        entries.append(entry)
        bytes += entry.publication.message.size
    }

    /// Notes that the server has refused a message for now.
    mutating func markRefused(_ number: Int) {
        guard self[number] != nil else { return }
        entries[offset: number - firstNumber]?.mayBeStored = false
    }

    mutating func finish(_ number: Int, with result: Result<PublishReceipt, WiberError>) {
        guard let entry = self[number] else { return }
        entries[offset: number - firstNumber] = nil
        bytes -= entry.publication.message.size
        while case .some(nil) = entries.first {
            entries.removeFirst()
            firstNumber += 1
        }
        if case .failure(let error) = result { failure = failure ?? error }
        entry.receipt.outcome.update { $0 = result }
    }

    /// Fails all messages, and refuses later ones.
    mutating func close(because error: WiberError) {
        while let (number, entry) = oldest {
            finish(number, with: .failure(entry.mayBeStored ? error.afterSending : error))
        }
        failure = failure ?? error
    }
}
