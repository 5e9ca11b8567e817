package import WiberAppProtocol
package import WiberBase

/// The name of a queue in SQS, and that of its topic.
///
/// A topic's name has no dot, so `a.fifo` is `a~fifo`. A name that would make the topic a bucket or
/// a delay queue gets `~` in front.
package struct QueueName: Equatable, Sendable, CustomStringConvertible {
    private static let fifoEnd = Array(".fifo".utf8)
    private static let mark = UInt8(ascii: "~")
    private static let reservedStarts: [[UInt8]] =
        TopicKind.allCases.map { Array($0.namePrefix.utf8) }.filter { !$0.isEmpty }

    package let name: ByteString
    package let topic: ByteString

    /// Checks a name; `nil` unless it has up to 80 letters, digits, `-` or `_`, and maybe `.fifo`.
    package init?(_ text: some Collection<UInt8>) {
        guard text.count <= 80 else { return nil }
        var bytes = Array(text)
        let isFIFO = bytes.suffix(Self.fifoEnd.count) == Self.fifoEnd[...]
        let stem = bytes.dropLast(isFIFO ? Self.fifoEnd.count : 0)
        guard !stem.isEmpty, stem.allSatisfy({ $0.isNameCharacter }) else { return nil }
        name = ByteString(bytes: bytes)
        if isFIFO { bytes[stem.count] = Self.mark }
        let isReserved = Self.reservedStarts.contains { bytes.starts(with: $0) }
        topic = ByteString(bytes: isReserved ? [Self.mark] + bytes : bytes)
    }

    /// Returns the name of a topic's queue; `nil` if no name of SQS leads to that topic.
    package init?(topic: ByteString) {
        let rest = topic.utf8.dropFirst(topic.utf8.first == Self.mark ? 1 : 0)
        self.init(rest.map { $0 == Self.mark ? UInt8(ascii: ".") : $0 })
        guard self.topic == topic else { return nil }
    }

    /// Reads the name at the end of a URL or an ARN, or a bare name.
    ///
    /// The rest of the address is ignored, because the login alone selects the account.
    ///
    /// - Throws: `QueueDoesNotExist` if the name is invalid.
    package init(address: ArraySlice<UInt8>) throws(Problem) {
        let text = address.last == UInt8(ascii: "/") ? address.dropLast() : address
        let tail: ArraySlice<UInt8> = text.suffix(128)
        let separator: Int? = tail.lastIndex { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: ":") }
        let end: ArraySlice<UInt8> = separator.map { tail[($0 + 1)...] } ?? tail
        guard let name = QueueName(end) else { throw Self.missing(end) }
        self = name
    }

    /// Whether the name ends with `.fifo`.
    package var isFIFO: Bool { name.utf8.contains(UInt8(ascii: ".")) }

    package var description: String { name.text }

    /// Returns the subject of the queue's jobs with a key.
    package func subject(forKey key: [UInt8]) -> [UInt8] {
        var subject: [UInt8] = []
        subject.reserveCapacity(topic.utf8.count + 1 + key.count)
        subject += topic.utf8
        subject.append(UInt8(ascii: "."))
        subject += key
        return subject
    }

    /// Returns the queue's URL for a scheme and a host.
    package func url(under root: String) -> String { "\(root)/\(Site.accountID)/\(name)" }

    /// The error for a queue that does not exist, or that the user may not know of.
    package var missing: Problem { Self.missing(name.utf8[...]) }

    /// The same error for a name that may be invalid.
    package static func missing(_ name: ArraySlice<UInt8>) -> Problem {
        let text =
            "The specified queue does not exist, or this user may not use it: '\(name.shown)'."
        return Problem(.queueDoesNotExist, text)
    }
}

/// The parts of a queue's URL and ARN that come from the request.
package struct Site: Sendable {
    /// The ID of the AWS account that every URL and ARN has.
    package static let accountID = "123456789012"

    private let head: RequestHead
    private let isEncrypted: Bool
    private let publicURL: ByteString?

    /// `publicURL` replaces the scheme and the host of the request.
    package init(_ head: RequestHead, isEncrypted: Bool, publicURL: ByteString?) {
        self.head = head
        self.isEncrypted = isEncrypted
        self.publicURL = publicURL
    }

    /// Returns the result of `GetCallerIdentity`, in which a login without a name is the root user.
    package static func identity(of user: ByteString?) -> Record {
        let name = user.flatMap { $0.isEmpty ? nil : $0.text }
        let resource = name.map { "user/\($0)" } ?? "root"
        return [
            "Arn": .text("arn:aws:iam::\(accountID):\(resource)"),
            "UserId": .text(name ?? accountID), "Account": .text(accountID),
        ]
    }

    package func url(of queue: QueueName) -> String {
        let isSecure = isEncrypted || head["x-forwarded-proto"]?.isSpelling(of: "https") == true
        let host = String(decoding: head["host"]?.prefix(300) ?? [], as: UTF8.self)
        return queue.url(under: publicURL?.text ?? "\(isSecure ? "https" : "http")://\(host)")
    }

    package func arn(of queue: QueueName) -> String {
        "arn:aws:sqs:\(region):\(Self.accountID):\(queue)"
    }

    /// The region in `Credential=ID/DATE/REGION/sqs/aws4_request`, even if that is not verified.
    private var region: String {
        let parts = head["authorization"]?.split(separator: UInt8(ascii: "/")) ?? []
        guard let end = parts.firstIndex(where: { $0.starts(with: "aws4_request".utf8) }), end >= 4,
            parts[end - 2].count <= 64, parts[end - 2].allSatisfy(\.isNameCharacter)
        else { return "us-east-1" }
        return parts[end - 2].shown
    }
}

extension UInt8 {
    /// Whether the byte may be in the name of a queue, or in the ID of a batch's entry.
    var isNameCharacter: Bool {
        isAlphanumeric || self == UInt8(ascii: "-") || self == UInt8(ascii: "_")
    }
}
