import CWiber
import NIOCore
import NIOWebSocket

/// Turns a client's frames into the stream of bytes that they carry (RFC 6455 §5).
///
/// NIO's decoder collects a whole frame first, and one frame may hold many large messages. This
/// reader passes a payload on as it arrives, so the shard's limits and budgets apply to it.
struct WebSocketReader {
    /// The result of one step.
    enum Step: Equatable {
        /// The reader has advanced, and the step has taken as long as expanding this many bytes.
        case advanced(cost: Int)
        case needsInput
        case ping(ByteBuffer)
        /// The client closes the connection; `status` is `nil` if it has given none.
        case close(status: UInt16?)
    }

    /// A violation of the protocol, with the text for the close frame.
    enum Violation: String, Error {
        case unmasked = "a frame is not masked"
        case reserved = "a frame has a reserved bit or opcode"
        case control = "a control frame is malformed"
        case fragments = "the fragments of a message are out of order"
        case length = "a frame's length is invalid"
        case compression = "a compressed message is damaged"
    }

    private struct Frame {
        let opcode: WebSocketOpcode
        let isFinal: Bool
        /// The masking key, whose lowest byte belongs to the next byte of the payload.
        var mask: UInt32
        var bytesLeft: Int

        mutating func advance(by count: Int) {
            bytesLeft -= count
            let shift = UInt32(count % 4 * 8)
            mask = mask >> shift | mask << (32 - shift)
        }
    }

    /// zlib's state for one message.
    private final class Inflater {
        let state: UnsafeMutableRawPointer

        init?() {
            guard let state = wiber_inflater_create() else { return nil }
            self.state = state
        }

        deinit { wiber_inflater_destroy(state) }
    }

    /// The most bytes that the output holds.
    static let outputMax = 64 << 10
    /// The memory of an inflater with its window, in bytes.
    private static let inflaterBytes = 40 << 10
    /// The most compressed bytes in one step.
    private static let compressedMax = 8 << 10
    /// The end of a compressed message, which the sender leaves out (RFC 7692 §7.2.2).
    private static let marker: [UInt8] = [0x00, 0x00, 0xff, 0xff]

    private let allowsCompression: Bool
    private let requiresMask: Bool
    private var frame: Frame?
    private var isInMessage = false
    /// `nil` outside a compressed message.
    private var inflater: Inflater?
    private var markerLeft = Self.marker[...]

    /// A hub sends no masks, and neither does a leaf that has agreed on `Nats-No-Masking`.
    init(allowsCompression: Bool, requiresMask: Bool = true) {
        self.allowsCompression = allowsCompression
        self.requiresMask = requiresMask
    }

    /// Whether the reader is inside a compressed message.
    var isExpanding: Bool { inflater != nil }
    /// The memory that the reader holds, in bytes.
    var byteCount: Int { isExpanding ? Self.inflaterBytes : 0 }

    /// Consumes some of `input`, and appends its payload to `output`.
    ///
    /// - Precondition: `output` holds less than ``outputMax`` bytes.
    mutating func step(
        _ input: inout ByteBuffer,
        into output: inout ByteBuffer
    ) throws(Violation) -> Step {
        guard var current = frame else {
            frame = try readHeader(&input)
            return frame == nil ? .needsInput : .advanced(cost: 0)
        }
        if current.opcode.isControlOpcode { return try readControl(current, &input) }
        guard current.bytesLeft > 0 else { return try finish(current, into: &output) }
        guard input.readableBytes > 0 else { return .needsInput }
        let available = min(current.bytesLeft, input.readableBytes)
        var (used, cost) = (min(available, Self.outputMax - output.readableBytes), 0)
        if isExpanding {
            var compressed = ByteBuffer()
            Self.unmask(input, count: min(available, Self.compressedMax), current.mask, &compressed)
            (used, cost) = try expand(compressed, into: &output)
        } else {
            Self.unmask(input, count: used, current.mask, &output)
        }
        input.moveReaderIndex(forwardBy: used)
        current.advance(by: used)
        frame = current
        return .advanced(cost: cost)
    }

    /// Returns `nil`, and consumes nothing, if the header is incomplete.
    private mutating func readHeader(_ input: inout ByteBuffer) throws(Violation) -> Frame? {
        var rest = input
        guard let (first, second) = rest.readMultipleIntegers(as: (UInt8, UInt8).self) else {
            return nil
        }
        let isMasked = second & 0x80 != 0
        guard isMasked || !requiresMask else { throw .unmasked }
        let length: UInt64? =
            switch second & 0x7f {
            case 126: rest.readInteger(as: UInt16.self).map { UInt64($0) }
            case 127: rest.readInteger(as: UInt64.self)
            case let short: UInt64(short)
            }
        guard let length,
            let mask = isMasked ? rest.readInteger(endianness: .little, as: UInt32.self) : 0
        else {
            return nil
        }
        guard let count = Int(exactly: length) else { throw .length }
        guard let opcode = WebSocketOpcode(encodedWebSocketOpcode: first & 0x0f) else {
            throw .reserved
        }
        let frame = Frame(opcode: opcode, isFinal: first & 0x80 != 0, mask: mask, bytesLeft: count)
        try begin(frame, bits: WebSocketFrame.ReservedBits(rawValue: first & 0x70))
        input = rest
        return frame
    }

    private mutating func begin(_ frame: Frame, bits: WebSocketFrame.ReservedBits) throws(Violation)
    {
        let startsMessage = frame.opcode == .text || frame.opcode == .binary
        let isCompressed = bits == .rsv1 && startsMessage && allowsCompression
        guard bits.isEmpty || isCompressed else { throw .reserved }
        switch frame.opcode {
        case .ping, .pong, .connectionClose:
            guard frame.isFinal, frame.bytesLeft <= 125 else { throw .control }
        case .text, .binary, .continuation:
            guard startsMessage != isInMessage else { throw .fragments }
            isInMessage = true
        case _: throw .reserved
        }
        guard isCompressed else { return }
        (inflater, markerLeft) = (Inflater(), Self.marker[...])
        guard isExpanding else { throw .compression }
    }

    private mutating func readControl(
        _ current: Frame,
        _ input: inout ByteBuffer
    ) throws(Violation) -> Step {
        guard input.readableBytes >= current.bytesLeft else { return .needsInput }
        var payload = ByteBuffer()
        Self.unmask(input, count: current.bytesLeft, current.mask, &payload)
        input.moveReaderIndex(forwardBy: current.bytesLeft)
        frame = nil
        guard current.opcode == .connectionClose else {
            return current.opcode == .ping ? .ping(payload) : .advanced(cost: 0)
        }
        guard payload.readableBytes > 0 else { return .close(status: nil) }
        // The other codes must not appear in a frame (RFC 6455 §7.4).
        guard let status = payload.readInteger(as: UInt16.self),
            [1_000...1_003, 1_007...1_014, 3_000...4_999].contains(where: { $0.contains(status) })
        else { throw .control }
        return .close(status: status)
    }

    /// Ends a frame whose payload has been consumed.
    private mutating func finish(
        _ current: Frame,
        into output: inout ByteBuffer
    ) throws(Violation) -> Step {
        var cost = 0
        if current.isFinal, isExpanding {
            let used: Int
            (used, cost) = try expand(ByteBuffer(bytes: markerLeft), into: &output)
            markerLeft.removeFirst(used)
            // With a full output, zlib may hold more of the message.
            guard markerLeft.isEmpty, output.readableBytes < Self.outputMax else {
                return .advanced(cost: cost)
            }
        }
        if current.isFinal { (isInMessage, inflater) = (false, nil) }
        frame = nil
        return .advanced(cost: cost)
    }

    private func expand(
        _ compressed: ByteBuffer,
        into output: inout ByteBuffer
    ) throws(Violation) -> (used: Int, cost: Int) {
        var (used, written) = (compressed.readableBytes, 0)
        let space = Self.outputMax - output.readableBytes
        compressed.withUnsafeReadableBytes { bytes in
            _ = output.writeWithUnsafeMutableBytes(minimumWritableBytes: space) { target in
                written = wiber_inflate(
                    inflater?.state,
                    target.baseAddress,
                    space,
                    bytes.baseAddress,
                    &used
                )
                return max(0, written)
            }
        }
        guard written >= 0 else { throw .compression }
        // Hostile input can take long without any output, because each block builds tables.
        return (used, written + 8 * used + compressed.readableBytes / 16 + 256)
    }

    /// Appends the first `count` bytes of `input` without their mask, eight at a time.
    private static func unmask(
        _ input: ByteBuffer,
        count: Int,
        _ mask: UInt32,
        _ output: inout ByteBuffer
    ) {
        let word = (UInt64(mask) << 32 | UInt64(mask)).littleEndian
        input.withUnsafeReadableBytes { source in
            _ = output.writeWithUnsafeMutableBytes(minimumWritableBytes: count) { target in
                for offset in stride(from: 0, to: count & ~7, by: 8) {
                    let masked = source.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                    target.storeBytes(of: masked ^ word, toByteOffset: offset, as: UInt64.self)
                }
                for offset in count & ~7..<count {
                    target[offset] =
                        source[offset] ^ UInt8(truncatingIfNeeded: mask >> (offset % 4 * 8))
                }
                return count
            }
        }
    }
}
