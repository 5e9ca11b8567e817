import WiberAuth
import WiberClientProtocols

/// The client protocols of a node, which are installed before any event.
final class AdapterTable {
    unowned var nats: (any ClientAdapter)?
    unowned var text: (any ClientAdapter)?
    /// `nil` while the protocol is off.
    unowned var mqtt: (any ClientAdapter)?
    unowned var leaf: (any ClientAdapter)?
    unowned var app: (any ClientAdapter)?

    var all: [any ClientAdapter] { [nats, text, mqtt, leaf, app].compactMap { $0 } }

    /// The only protocol of a port; `nil` if the port has several, or is off.
    func only(on port: ClientPort) -> (any ClientAdapter)? {
        port.isMQTT ? mqtt : port.isLeaf ? leaf : port == .application ? app : nil
    }

    /// The adapter that handles a session, which is the text protocol's until that is known.
    subscript(session: Session) -> (any ClientAdapter)? { session.adapter ?? text }

    /// The adapter for a connection that has sent `input`, and is not admitted yet.
    func detect(_ session: Session, in input: [UInt8]) -> (any ClientAdapter)? {
        session.adapter ?? (input.withUnsafeBytes(NATSScanner.isNATS) == false ? text : nats)
    }
}
