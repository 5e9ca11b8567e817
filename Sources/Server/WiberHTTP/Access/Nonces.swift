import Synchronization
import WiberBase

/// The texts that an NKey signs to log in over HTTP, each valid once and for a minute.
///
/// A nonce is `EXPIRY.RANDOM.TAG`. Only used nonces are stored, so a flood of requests for new ones
/// cannot displace that of a real client.
final class Nonces: Sendable {
    static let lifetimeSeconds = 60
    /// The most logins of one account with nonces that were issued in the same second.
    static let loginsMax = 1_024

    private struct Used {
        var nonces: Set<String> = []
        var counts: [AccountName: Int] = [:]
    }

    private let signer = Signer()
    /// The used nonces by their expiry.
    private let used = Mutex<[Int: Used]>([:])

    func make(at now: ContinuousClock.Instant = .now) -> String {
        let text = "\(signer.seconds(at: now) + Self.lifetimeSeconds).\(Signer.random().prefix(32))"
        return text + "." + signer.tag(text)
    }

    /// Marks a correctly signed nonce as used, and returns whether it was still valid.
    func redeem(
        _ nonce: String,
        in account: AccountName,
        at now: ContinuousClock.Instant? = nil
    ) -> Bool {
        let parts = nonce.split(separator: ".")
        let text = parts.prefix(2).joined(separator: ".")
        guard Signer.digest(nonce) == Signer.digest(text + "." + signer.tag(text)),
            let expiry = parts.first.flatMap({ Int($0) })
        else { return false }
        return used.withLock { used in
            // Read the clock under the lock, so that no forgotten nonce can still count as valid.
            let seconds = signer.seconds(at: now ?? .now)
            used = used.filter { $0.key > seconds }
            guard expiry > seconds, used[expiry]?.counts[account] ?? 0 < Self.loginsMax,
                used[expiry, default: Used()].nonces.insert(text).inserted
            else { return false }
            used[expiry]?.counts[account, default: 0] += 1
            return true
        }
    }
}
