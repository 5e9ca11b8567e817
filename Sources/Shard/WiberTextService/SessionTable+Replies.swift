import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberShardContext

extension SessionTable {
    /// Lends a session's output buffer without copying it.
    func withOutput(of connection: ConnectionID, _ body: (inout [UInt8]) -> Void) {
        guard let session = self[connection] else { return }
        var out = session.out
        session.out = []
        body(&out)
        session.out = out
    }

    func reply(_ connection: ConnectionID, error code: ErrorCode, _ text: String) {
        var bytes: [UInt8] = []
        LineWriter.error(code, text, into: &bytes)
        reply(connection, bytes)
    }
}
