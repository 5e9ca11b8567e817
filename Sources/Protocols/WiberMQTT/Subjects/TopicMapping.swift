import WiberBase

/// Converts between MQTT's topic names and subjects, as nats-server does.
///
///     topic   subject
///     a/b     a.b
///     /a      /.a       an empty level is the token `/`
///     a.b     a//b      a dot is `//`
///     a b     a/%20b    so are other blanks, control characters, and a level that is `*` or `>`
///
/// nats-server refuses the topics of the last row, or mistakes them for wildcards.
public enum TopicMapping {
    /// The longest subject, in bytes, which leaves space for the prefixes of MQTT's own topics.
    public static let subjectLengthMax = 4_000

    private static let (slash, dot) = (UInt8(ascii: "/"), UInt8(ascii: "."))

    /// Returns the subject for a topic name; `nil` if it is longer than ``subjectLengthMax``.
    public static func subject(of topic: [UInt8]) -> [UInt8]? {
        var subject: [UInt8] = []
        subject.reserveCapacity(topic.count)
        var start = 0
        for end in 0...topic.count where end == topic.count || topic[end] == slash {
            if start > 0 { subject.append(dot) }
            append(level: topic[start..<end], to: &subject)
            start = end + 1
        }
        return subject.count <= subjectLengthMax ? subject : nil
    }

    /// Returns the topic name whose subject this is; `nil` if there is none.
    ///
    /// A subject such as `a/b` has no topic name. Otherwise it would evade a rule for `a.b`.
    public static func topic(of subject: UnsafeRawBufferPointer) -> [UInt8]? {
        var topic: [UInt8] = []
        topic.reserveCapacity(subject.count)
        var (index, hasSlash) = (0, false)
        while index < subject.count {
            let byte = subject[index]
            index += 1
            guard byte == slash else {
                if isWildcard(byte) { return nil }
                topic.append(byte == dot ? slash : byte)
                continue
            }
            hasSlash = true
            let next = index < subject.count ? subject[index] : dot
            if next == slash {
                topic.append(dot)
                index += 1
            } else if let escaped = PercentEncoding.byte(at: index, in: subject), isEscaped(escaped)
            {
                topic.append(escaped)
                index += 3
            }
        }
        guard !hasSlash || self.subject(of: topic)?.elementsEqual(subject) == true else {
            return nil
        }
        return !topic.isEmpty && topic.withUnsafeBytes(FieldReader.isText) ? topic : nil
    }

    static func isWildcard(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "+") || byte == UInt8(ascii: "#")
    }

    /// Appends the token for one level of a topic.
    static func append(level: ArraySlice<UInt8>, to subject: inout [UInt8]) {
        if level.isEmpty { subject.append(slash) }
        for byte in level {
            if byte == dot {
                subject.appendLiteral("//")
            } else if isBlank(byte) || level.count == 1 && isEscaped(byte) {
                subject.append(slash)
                PercentEncoding.append(escaping: byte, to: &subject)
            } else {
                subject.append(byte)
            }
        }
    }

    /// Returns the queue group of a shared subscription, in which a blank would end a NATS argument.
    static func queue(ofShare name: ArraySlice<UInt8>) -> [UInt8] {
        name.reduce(into: []) { queue, byte in
            if isBlank(byte) { append(level: [byte], to: &queue) } else { queue.append(byte) }
        }
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte <= 0x20 || byte == 0x7f }

    private static func isEscaped(_ byte: UInt8) -> Bool {
        isBlank(byte) || byte == UInt8(ascii: "*") || byte == UInt8(ascii: ">")
    }
}
