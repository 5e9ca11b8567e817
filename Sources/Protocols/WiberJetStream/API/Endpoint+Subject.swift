public import WiberBase

/// The subjects of requests, which ``JetStreamSubject`` parses.
extension Endpoint {
    /// The start of every request's subject, unless it names a domain.
    public static let apiRoot = "$JS.API."

    /// Returns the replacement for ``apiRoot`` that addresses a domain.
    public static func apiRoot(ofDomain domain: some UTF8Text) -> String { "$JS.\(domain).API." }

    /// Returns the tokens after the API's root, such as `STREAM.INFO.orders`.
    public func path(_ arguments: any UTF8Text...) -> String { path(with: arguments) }

    /// Returns the whole subject, such as `$JS.API.STREAM.INFO.orders`.
    public func subject(_ arguments: any UTF8Text...) -> String { root + path(with: arguments) }

    /// Returns the whole subject, for arguments that need not be valid UTF-8.
    public func subject(bytes arguments: [[UInt8]]) -> [UInt8] {
        let prefix: String = row.prefix
        var bytes: [UInt8] = []
        bytes.reserveCapacity(arguments.reduce(8 + prefix.utf8.count) { $0 + 1 + $1.count })
        bytes += root.utf8
        bytes += prefix.utf8
        for argument in arguments {
            bytes.append(UInt8(ascii: "."))
            bytes += argument
        }
        return bytes
    }

    /// The start of the endpoint's subjects, with the dot before the first argument.
    public var subjectStart: [UInt8] { Array("\(root)\(row.prefix).".utf8) }

    /// Whether the endpoint is a request about consumers.
    public var isConsumerRequest: Bool { row.prefix.utf8.starts(with: "CONSUMER".utf8) }

    /// Returns the whole subject of a request about a job queue, or about its consumer.
    public func subject(ofQueue name: [UInt8]) -> [UInt8] {
        subject(bytes: isConsumerRequest ? [name, JobQueue.consumerName.utf8] : [name])
    }

    var root: String { isReplySubject ? "$JS." : Self.apiRoot }

    private func path(with arguments: [any UTF8Text]) -> String {
        arguments.reduce(row.prefix) { $0 + "." + $1.description }
    }
}
