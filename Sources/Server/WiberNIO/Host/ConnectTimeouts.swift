import NIOCore
import NIOPosix

// SAFETY: the variables are accessed only on `loop`.
/// Decides how long a connection to an address may take to open.
///
/// The limit is one second, so that a healed partition is noticed quickly. After a timeout, a probe
/// with a longer limit runs alongside the regular attempts. If the probe connects, the link is slow
/// and the limit grows.
final class ConnectTimeouts: @unchecked Sendable {
    private static let shortest = TimeAmount.seconds(1)
    private static let probeLimit = TimeAmount.seconds(16)
    private static let addressesMax = 256

    private let loop: any EventLoop
    private var limits: [SocketAddress: TimeAmount] = [:]
    /// The addresses that are being probed, and whether a regular attempt has connected meanwhile.
    private var probes: [SocketAddress: Bool] = [:]

    init(loop: any EventLoop) { self.loop = loop }

    func limit(for address: SocketAddress) -> TimeAmount { limits[address] ?? Self.shortest }

    /// Records how long a connection took to open.
    func connected(to address: SocketAddress, after took: TimeAmount) {
        if probes[address] != nil { probes[address] = true }
        if limits.count >= Self.addressesMax { limits = [:] }
        limits[address] = took * 2 > Self.shortest ? took * 2 : nil
    }

    /// Starts a probe, unless one is running.
    func timedOut(_ address: SocketAddress, after limit: TimeAmount) {
        // An attempt that began before the probe connected must not undo the probe's result.
        if limit >= self.limit(for: address) { limits[address] = nil }
        guard probes[address] == nil, probes.count < Self.addressesMax else { return }
        probes[address] = false
        let start = loop.now
        let probe = ClientBootstrap(group: loop).connectTimeout(Self.probeLimit)
        probe.connect(to: address).whenComplete { result in
            let isOutdated = self.probes.removeValue(forKey: address) == true
            guard case .success(let channel) = result else { return }
            channel.close(promise: nil)
            if !isOutdated { self.connected(to: address, after: self.loop.now - start) }
        }
    }
}
