import WiberBase
import WiberClientProtocols
import WiberSubject

/// Checks properties that must hold for any bytes that a NATS client sends.
///
/// 1. Nothing traps.
///
/// 2. The parsed operations do not depend on how the bytes are split into reads.
///
/// 3. Each operation consumes input, and the unparsed remainder is bounded.
///
/// 4. Every subscription that the subject table accepts can be removed again.
struct NATSProbe {
    /// The maximum number of short pieces.
    ///
    /// The rest of the input follows as one piece.
    private static let piecesMax = 64

    private var operations: [[UInt8]] = []
    private var options = NATSConnect()
    /// Whether headers are accepted.
    ///
    /// They are before CONNECT, so that the fuzzer reaches more code.
    private var takesHeaders = true
    private var table = SubjectTable(seed: 1)
    private var inserted: [(id: SubscriptionID, subject: [UInt8], queue: [UInt8]?)] = []

    /// Parses the bytes in one piece and in pseudorandom pieces, and traps if a property fails.
    static func check(_ bytes: UnsafeRawBufferPointer) {
        var unsplit = NATSProbe()
        unsplit.receive([bytes])
        var pieces: [UnsafeRawBufferPointer] = []
        var rest = bytes
        var sum: UInt64 = 0
        while !rest.isEmpty, pieces.count < piecesMax {
            sum = (sum &+ UInt64(rest[0]) &+ 1) &* 0x9E37_79B9_7F4A_7C15
            let length = min(rest.count, Int(sum >> 59) + 1)
            pieces.append(UnsafeRawBufferPointer(rebasing: rest[..<length]))
            rest = UnsafeRawBufferPointer(rebasing: rest[length...])
        }
        pieces.append(rest)
        var split = NATSProbe()
        split.receive(pieces)
        invariant(unsplit.operations == split.operations, "the pieces make no difference")
        unsplit.removeSubscriptions()
    }

    private mutating func receive(_ pieces: [UnsafeRawBufferPointer]) {
        var inbox: [UInt8] = []
        var hasFailed = false
        for piece in pieces where !hasFailed {
            inbox.append(contentsOf: piece)
            let used = inbox.withUnsafeBytes { consume($0, &hasFailed) }
            inbox.removeFirst(used)
        }
    }

    private mutating func consume(_ bytes: UnsafeRawBufferPointer, _ hasFailed: inout Bool) -> Int {
        var offset = 0
        while true {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            switch NATSScanner.next(in: rest, takesHeaders: takesHeaders) {
            case .needMore:
                let longest =
                    LineLimits.payloadLengthMax + 2 * NATSLimits.controlLineMax + 64
                invariant(bytes.count - offset <= longest, "an operation has an end")
                return offset
            case .failed(let failure):
                operations.append(Array("failed \(failure.text ?? "")".utf8))
                hasFailed = true
                return bytes.count
            case .operation(let operation, let consumed):
                invariant(
                    consumed > 0 && consumed <= bytes.count - offset,
                    "a step goes forward, within the bytes"
                )
                offset += consumed
                take(operation)
            }
        }
    }

    private mutating func take(_ operation: NATSOperation) {
        switch operation {
        case .connect(let json):
            do throws(NATSFailure) {
                try options.update(json)
                takesHeaders = options.hasHeaders
                operations.append(Self.bytes(of: options))
            } catch {
                operations.append(Array("refused \(error.text ?? "")".utf8))
            }
        case .publish(let publish):
            let id = publish.headers.flatMap { NATSHeaders.value(of: "Nats-Msg-Id", in: $0) }
            var message: [UInt8] = []
            NATSWriter.message(publish, sid: [1], hasHeaders: true, into: &message)
            operations.append(message + Array(id ?? UnsafeRawBufferPointer(start: nil, count: 0)))
            _ = table.match(publish.subject)
        case .subscribe(let request):
            let id = SubscriptionID(UInt64(operations.count))
            let queue = request.queue.map { Array($0) }
            if table.insert(id, request.subject, queue: queue) {
                inserted.append((id: id, subject: Array(request.subject), queue: queue))
            }
            operations.append(Array(request.subject) + [0] + (queue ?? []) + Array(request.sid))
        case .unsubscribe(let sid, let max):
            operations.append(Array(sid) + Array("\(max)".utf8))
        case .ping: operations.append(Array("ping".utf8))
        case .pong: operations.append(Array("pong".utf8))
        case .ignored: operations.append(Array("ignored".utf8))
        }
    }

    /// Serializes the options by hand, because reflection would take most of the fuzzer's time.
    private static func bytes(of options: NATSConnect) -> [UInt8] {
        let flags = [
            options.isVerbose, options.isPedantic, options.echoes, options.hasHeaders,
            options.wantsNoResponders, options.protocolVersion == 1,
        ]
        return flags.map { $0 ? 1 : 0 } + Array(options.name.utf8) + [0]
            + Array(options.language.utf8) + [0] + Array(options.version.utf8)
    }

    private mutating func removeSubscriptions() {
        invariant(table.count == inserted.count, "the table has what it took")
        for entry in inserted {
            let isRemoved = entry.subject.withUnsafeBytes {
                table.remove(entry.id, $0, queue: entry.queue)
            }
            invariant(isRemoved, "the table gives back what it took")
        }
        invariant(table.count == 0, "the table is empty again")
    }
}
