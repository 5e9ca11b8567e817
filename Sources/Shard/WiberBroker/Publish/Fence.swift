import WiberBase

/// The claim of a write that its sender still holds a lease, which the topic's leader checks.
///
/// The four numbers travel as 64 bits each, in the internal ID of a batch or a request. No client
/// can set that field (docs/design/protocols.md#mqtt-fences). A further byte with the value 1 stands
/// for ``defersCommit``, and a leader of release 0.4 ignores it.
package struct Fence: Equatable {
    /// The position of a write among all writes under the leases of one resource.
    package struct Token: Comparable {
        /// Higher for each later lease.
        package var lease: UInt64
        /// Higher after each write of this lease that may still be on its way.
        package var attempt: UInt64

        package init(lease: UInt64, attempt: UInt64) {
            self.lease = lease
            self.attempt = attempt
        }

        package static func < (left: Self, right: Self) -> Bool {
            (left.lease, left.attempt) < (right.lease, right.attempt)
        }
    }

    /// Identifies the resource, such as an MQTT session.
    let resource: UInt64
    let token: Token
    /// The last epoch of the topic that the sender knew before it checked its lease; 0 for none.
    package let epoch: UInt64
    /// Whether the leader may reply to a batch at its admission, and commit it up to two seconds later.
    package var defersCommit = false

    package init(resource: UInt64, token: Token, epoch: UInt64) {
        self.resource = resource
        self.token = token
        self.epoch = epoch
    }

    /// Decodes a fence; `nil` if the bytes are too few.
    init?(_ bytes: UnsafeRawBufferPointer) {
        var reader = ByteReader(bytes)
        do {
            resource = try reader.integer()
            token = Token(lease: try reader.integer(), attempt: try reader.integer())
            epoch = try reader.integer()
            if reader.remaining > 0 { defersCommit = try reader.integer(UInt8.self) == 1 }
        } catch {
            return nil
        }
    }

    package var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(33)
        bytes.appendInteger(resource)
        bytes.appendInteger(token.lease)
        bytes.appendInteger(token.attempt)
        bytes.appendInteger(epoch)
        if defersCommit { bytes.append(1) }
        return bytes
    }
}
