import WiberBase
import WiberDedup
import WiberLog
import WiberNode
import WiberShardContext
import WiberSim
import WiberTopic

/// Sends any input of four NATS clients to a whole node, and repeats it to reach large products.
///
/// An input is a list of steps, separated by `|`. A step's first byte selects the client. Its second
/// byte is the binary logarithm of the number of times that the rest is sent. In the rest, `#`
/// stands for the four digits of the repetition, and `~` for 500 letters.
///
/// 1. Nothing traps.
///
/// 2. No turn exceeds the limit on work, and no queue exceeds its limit.
final class NodeProbe {
    private static let stepsMax = 16
    private static let stepBytesMax = 256 << 10
    private static let turnsPerStep = 12

    private let disk = SimDisk(seed: 1)
    private let core: ShardCore
    private var time = ShardTime(now: Instant(nanoseconds: 1 << 30), wall: Timestamp(1 << 60))

    static func check(_ bytes: UnsafeRawBufferPointer) {
        guard let probe = try? NodeProbe() else { return invariant(false, "an empty disk opens") }
        probe.run()
        for client: UInt8 in 0..<4 {
            probe.core.handle(.clientOpened(connection(client), address: "fuzzer"), at: probe.time)
            probe.send(Array("CONNECT {\"verbose\":false,\"headers\":true}\r\n".utf8), from: client)
        }
        for step in bytes.split(separator: UInt8(ascii: "|")).prefix(stepsMax) where step.count > 2
        {
            let count = 1 << Int(step[step.startIndex + 1] % 16)
            probe.send(expanded(step.dropFirst(2), count: count), from: step[step.startIndex])
            probe.run()
        }
    }

    private init() throws(LogError) {
        let address = NodeAddress(
            name: "n1",
            host: "n1",
            port: 4_222,
            rpcPort: nil,
            httpPort: 8_222,
            listen: "n1"
        )
        let configuration = NodeConfiguration(cluster: "fuzz", nodeName: "n1", nodes: [address])
        let id = UniqueID(high: 1, low: 1)
        var (options, limits) = (LogOptions(), NodeLimits())
        (options.firstWALFileSize, options.walFileSize) = (32 << 10, 1 << 20)
        limits.turnWork = 64 << 10  // A turn that respects its budget is then quick.
        let (store, recovery) = try LogStore.open(
            disk,
            options: options,
            identity: .init(
                nodeID: configuration.nodeID,
                nodeName: "n1",
                newStoreID: id,
                bootID: id
            )
        )
        core = ShardCore(
            configuration: configuration,
            limits: limits,
            store: store,
            recovery: recovery,
            ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
            reader: { [disk] (plan) throws(LogError) in try plan.run(on: disk) },
            digester: { Digest128(high: UInt64($0.count), low: UInt64(CRC32C.checksum($0))) },
            seed: 1,
            time: time
        )
    }

    private static func connection(_ client: UInt8) -> ConnectionID {
        ConnectionID(rawValue: 2 + 2 * UInt64(client % 4))
    }

    private static func expanded(_ text: Slice<UnsafeRawBufferPointer>, count: Int) -> [UInt8] {
        var input: [UInt8] = []
        for number in 0..<count where input.count < stepBytesMax {
            for byte in text {
                switch byte {
                case UInt8(ascii: "#"):
                    input += String(1 << 16 | number, radix: 16).utf8.dropFirst()
                case UInt8(ascii: "~"): input += repeatElement(UInt8(ascii: "x"), count: 500)
                default: input.append(byte)
                }
            }
        }
        return input
    }

    private func send(_ input: [UInt8], from client: UInt8) {
        input.withUnsafeBytes { core.receive(Self.connection(client), $0, at: time) }
    }

    private func run() {
        var effects: [ShardEffect] = []
        for _ in 0..<Self.turnsPerStep {
            let pause = Instant.Span.milliseconds(20)
            time = ShardTime(
                now: time.now + pause,
                wall: Timestamp(time.wall.rawValue + pause.nanoseconds)
            )
            core.endTurn(at: time, effects: &effects)
            let excess = core.inspector.turnOverLimit(effects) ?? core.inspector.queueOverLimit
            invariant(excess == nil, "\(excess ?? "")")
            for effect in effects {
                do {
                    if let result = try perform(effect) { core.handle(result, at: time) }
                } catch {
                    invariant(false, "a healthy disk does not fail: \(error)")
                }
            }
        }
    }

    /// Performs an effect, and returns the event that reports its result, if there is one.
    private func perform(_ effect: ShardEffect) throws -> ShardEvent? {
        switch effect {
        case .runLog(let job):
            try job.run(on: disk)
            return .logCompleted(job)
        case .runFlush(let job):
            try job.run(on: disk)
            return .flushCompleted(job)
        case .runMark(let job):
            try job.run(on: disk)
            return .markCompleted
        case .runRead(let token, let plan):
            return .readCompleted(token: token, .success(try plan.run(on: disk)))
        case .runIDs(let token, let job): return .idsCompleted(token: token, try job.run(on: disk))
        case .close(let connection, _): return .closed(connection, wasReset: false)
        case .fatal(let reason): invariant(false, "no client stops a node: \(reason)")
        case .write, .writeShared, .abort, .dial, .setReading, .authenticate, .stopListening,
            .runRecovery, .runArchive, .readRemote, .adminDone, .trace, .stopped:
            break
        }
        return nil
    }
}
