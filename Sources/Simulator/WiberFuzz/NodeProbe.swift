import WiberBase
import WiberShardContext

/// Sends any input of four NATS clients to a whole node, and repeats it to reach large products.
///
/// An input is a list of steps, separated by `|`. A step's first byte selects the client. Its second
/// byte is the binary logarithm of the number of times that the rest is sent. In the rest, `#`
/// stands for the four digits of the repetition, and `~` for 500 letters.
///
/// 1. Nothing traps.
///
/// 2. No turn exceeds the limit on work, and no queue exceeds its limit.
enum NodeProbe {
    private static let stepsMax = 16
    private static let stepBytesMax = 256 << 10
    private static let turnsPerStep = 12

    static func check(_ bytes: UnsafeRawBufferPointer) {
        guard let node = try? FuzzedNode() else { return invariant(false, "an empty disk opens") }
        node.run(turns: turnsPerStep)
        for client: UInt8 in 0..<4 {
            node.open(connection(client))
            node.send(
                Array("CONNECT {\"verbose\":false,\"headers\":true}\r\n".utf8),
                on: connection(client)
            )
        }
        for step in bytes.split(separator: UInt8(ascii: "|")).prefix(stepsMax) where step.count > 2
        {
            let count = 1 << Int(step[step.startIndex + 1] % 16)
            node.send(
                expanded(step.dropFirst(2), count: count),
                on: connection(step[step.startIndex])
            )
            node.run(turns: turnsPerStep)
        }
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
}
