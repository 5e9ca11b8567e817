import WiberBase

extension PublishOptions {
    /// Whether the headers can make a topic write or delete messages on other subjects, or in its queue.
    func reachesOtherSubjects(in headers: UnsafeRawBufferPointer) -> Bool {
        has(.schedule) || has(.scheduler) || has(.replaces) || has(.delay)
            || replacesAll(in: headers)
    }

    /// Whether the message is a rollup of the whole topic.
    func replacesAll(in headers: UnsafeRawBufferPointer) -> Bool {
        value(of: .rollup, in: headers)?.elementsEqual("all".utf8) { $0 | 0x20 == $1 } == true
    }
}
