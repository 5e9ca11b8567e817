import WiberNIO
import WiberServer

/// The reason why an embedded node could not start, has failed, or could not stop.
public struct EmbeddedNodeError: Error, CustomStringConvertible {
    /// A stable identifier of the kind of error.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        /// An option or the text of the configuration is invalid.
        public static let invalidOptions = Code(description: "invalidOptions")
        /// A port is in use or not allowed, or the host is not an address of this machine.
        public static let cannotListen = Code(description: "cannotListen")
        /// Another node uses the directory, in this process or in another.
        public static let directoryInUse = Code(description: "directoryInUse")
        /// The directory cannot be used, its data is damaged, or the disk has failed.
        public static let storageFailed = Code(description: "storageFailed")
        /// The node did not become ready in time, for example because the disk is full.
        public static let notReady = Code(description: "notReady")
        /// The node did not stop within 10 s, because the disk does not respond.
        public static let stopTimeout = Code(description: "stopTimeout")

        /// The name of the code.
        public let description: String
    }

    /// The kind of error.
    public let code: Code
    /// A text for people that says what failed and what to do.
    public let message: String

    /// The message.
    public var description: String { message }
}

extension EmbeddedNodeError {
    /// Restates an error of the server in the terms of ``EmbeddedNode/Options``.
    init(translating error: any Error) {
        switch error {
        case let error as EmbeddedNodeError:
            self = error
        case let error as ListenError:
            let option = error.address.purpose == .http ? "httpPort" : "port"
            self.init(
                code: .cannotListen,
                message: "Cannot listen on \(error.address): \(error.reason). Check `host`, and"
                    + " choose another `\(option)`, or 0 for any free port."
            )
        case DataDirectoryError.inUse(let path, let processID):
            let user = processID.map { "a node in process \($0)" } ?? "another node"
            self.init(
                code: .directoryInUse,
                message: "The data directory \(path) is in use by \(user). Stop that node, or"
                    + " choose another `directory`."
            )
        case let error as NotReadyError:
            self.init(
                code: .notReady,
                message: "The node did not become ready within `readyTimeout`: \(error.reason)"
            )
        case is StopError:
            self.init(code: .stopTimeout, message: "\(error)")
        default:
            self.init(code: .storageFailed, message: "\(error)")
        }
    }
}
