import WiberBase

extension NATSScanner {
    /// The case-insensitive name of an operation.
    enum Verb: CaseIterable {
        case publish, publishWithHeaders, subscribe, unsubscribe, ping, pong, connect, info, ok
        case error

        /// The result of matching the input against the verbs.
        enum Search {
            case found(Verb)
            /// The input is a prefix of a verb.
            case incomplete
            case unknown
        }

        var letters: StaticString {
            switch self {
            case .publish: "PUB"
            case .publishWithHeaders: "HPUB"
            case .subscribe: "SUB"
            case .unsubscribe: "UNSUB"
            case .ping: "PING"
            case .pong: "PONG"
            case .connect: "CONNECT"
            case .info: "INFO"
            case .ok: "+OK"
            case .error: "-ERR"
            }
        }

        var length: Int { letters.utf8CodeUnitCount }

        /// Whether the rest of the line is parsed; otherwise it is ignored.
        var hasArguments: Bool {
            switch self {
            case .ping, .pong, .ok: false
            case .publish, .publishWithHeaders, .subscribe, .unsubscribe, .connect, .info, .error:
                true
            }
        }

        /// Whether the arguments are space-separated tokens, which must follow a space.
        var hasWords: Bool {
            switch self {
            case .ping, .pong, .ok, .connect, .info: false
            case .publish, .publishWithHeaders, .subscribe, .unsubscribe, .error: true
            }
        }

        static func find(_ bytes: UnsafeRawBufferPointer) -> Search {
            let verb: Verb
            switch (letter(bytes, 0), letter(bytes, 1)) {
            case (UInt8(ascii: "P"), UInt8(ascii: "U")): verb = .publish
            case (UInt8(ascii: "P"), UInt8(ascii: "I")): verb = .ping
            case (UInt8(ascii: "P"), UInt8(ascii: "O")): verb = .pong
            case (UInt8(ascii: "H"), _): verb = .publishWithHeaders
            case (UInt8(ascii: "S"), _): verb = .subscribe
            case (UInt8(ascii: "U"), _): verb = .unsubscribe
            case (UInt8(ascii: "C"), _): verb = .connect
            case (UInt8(ascii: "I"), _): verb = .info
            case (UInt8(ascii: "+"), _): verb = .ok
            case (UInt8(ascii: "-"), _): verb = .error
            case (UInt8(ascii: "P"), 0) where bytes.count == 1: return .incomplete
            default: return .unknown
            }
            return verb.match(bytes)
        }

        func match(_ bytes: UnsafeRawBufferPointer) -> Search {
            let count = min(length, bytes.count)
            for index in 1..<max(1, count)
            where NATSScanner.Verb.letter(bytes, index) != letters.utf8Start[index] {
                return .unknown
            }
            guard bytes.count > length else { return .incomplete }
            guard !hasWords || NATSScanner.isSpace(bytes[length]) else { return .unknown }
            return .found(self)
        }

        /// The upper-case byte at `index`, or 0 past the end.
        private static func letter(_ bytes: UnsafeRawBufferPointer, _ index: Int) -> UInt8 {
            guard index < bytes.count else { return 0 }
            let byte = bytes[index]
            let isLower = byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z")
            return isLower ? byte - 32 : byte
        }
    }

    /// The first four tokens of a line, and the total number of tokens.
    struct Arguments {
        private var words: InlineArray<4, UnsafeRawBufferPointer>
        private(set) var count = 0

        init(_ line: UnsafeRawBufferPointer) {
            words = InlineArray(repeating: UnsafeRawBufferPointer(start: nil, count: 0))
            var offset = 0
            while offset < line.count {
                while offset < line.count, NATSScanner.isSpace(line[offset]) { offset += 1 }
                let start = offset
                while offset < line.count, !NATSScanner.isSpace(line[offset]) { offset += 1 }
                guard offset > start else { break }
                if count < 4 {
                    words[count] = UnsafeRawBufferPointer(rebasing: line[start..<offset])
                }
                count += 1
            }
        }

        /// - Precondition: `index` is below ``count`` and below 4.
        subscript(_ index: Int) -> UnsafeRawBufferPointer { words[index] }
    }
}
