package import WiberAuth
import WiberClientProtocols

/// The first operation of a client that must authenticate.
package struct Greeting {
    /// The credentials; `nil` if the operation is malformed.
    private(set) var login: Login?
    /// The name and the library of the client.
    private(set) var facts = ClientFacts()
    /// The whole client ID of an MQTT client.
    private(set) var clientID: [UInt8]?
    /// The unverified entries of an HTTP request's `X-Forwarded-For`.
    package var forwardedFor: [ArraySlice<UInt8>] = []
    /// The check of a request that has a signature in place of a ``login``.
    package var signed: (any SignedGreeting)?

    /// The length of the `AUTH` or `AUTHKEY` line, or 0 if the client began with something else.
    private(set) var commandLength = 0
    /// Whether the operation needs no user, so that the adapter's `refusal` answers it.
    private(set) var isPublic = false

    /// An operation that any client may send, and after which the connection ends.
    package static var open: Greeting {
        var greeting = Greeting(login: nil)
        greeting.isPublic = true
        return greeting
    }

    /// Creates the greeting of a protocol that has parsed it.
    package init(login: Login?, name: String = "", clientID: [UInt8]? = nil) {
        self.login = login
        self.clientID = clientID
        facts.name = name
    }

    /// Reads the start of NATS or text input, and returns `nil` if more is needed.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard let isNATS = NATSScanner.isNATS(bytes) else { return nil }

        guard isNATS || zip(bytes, "AUTH".utf8).allSatisfy({ $0 & 0xdf == $1 }) else {
            login = Login()
            return
        }
        guard bytes.contains(UInt8(ascii: "\n")) else { return nil }
        var scanner = LineScanner()
        if isNATS {
            guard
                case .operation(.connect(let json), _) = NATSScanner.next(
                    in: bytes,
                    takesHeaders: false,
                    connectMax: max(bytes.count, NATSLimits.controlLineMax)
                )
            else { return }
            var options = NATSConnect()
            login = try? options.update(json)
            (facts.name, facts.language, facts.version) = (
                options.name, options.language, options.version
            )
            facts.protocolVersion = options.protocolVersion
        } else if case .request(.authenticate(let given), let consumed) = scanner.next(in: bytes) {
            (login, commandLength) = (given, consumed)
            // `AUTHKEY` takes a JWT in place of the key.
            if let text = given.nkey, text.utf8.contains(UInt8(ascii: ".")) {
                login?.nkey = nil
                login?.jwt = Secret(text)
            }
        }
    }
}
