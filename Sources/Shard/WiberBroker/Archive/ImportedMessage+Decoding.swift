package import WiberBase
package import WiberTopic

extension ImportedMessage {
    /// Passes the decoded message to `body`, or does nothing if it cannot be decoded.
    ///
    /// The message is valid only during the call.
    package func withMessage(_ body: (Message) -> Void) {
        self.body.withUnsafeBytes { bytes in
            guard let decoded = try? MessageBody.decode(bytes) else { return }
            body(
                Message(
                    sequence: sequence,
                    time: time,
                    lamport: lamport,
                    length: bytes.count,
                    body: decoded
                )
            )
        }
    }
}
