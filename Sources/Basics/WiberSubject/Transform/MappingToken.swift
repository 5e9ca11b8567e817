import WiberBase

/// One token in the destination of a ``SubjectTransform``.
///
/// Positions count the tokens of the matched subject from 0, and sizes count bytes.
enum MappingToken: Sendable {
    typealias Bytes = ArraySlice<UInt8>

    /// The functions that cut one token by a size.
    enum Cut: String, Sendable {
        case left, right
        case splitFromLeft = "splitfromleft"
        case splitFromRight = "splitfromright"
        case sliceFromLeft = "slicefromleft"
        case sliceFromRight = "slicefromright"
    }

    case literal([UInt8])
    case rest(from: Int)
    case wildcard(Int)
    /// A hash of some tokens, or of the whole subject if there are none, modulo `count`.
    case partition(count: UInt32, [Int])
    /// A random number below `count`.
    case random(count: UInt32)
    case cut(Cut, Int, size: Int)
    case split(Int, delimiter: [UInt8])

    // MARK: Parsing

    /// Parses a token; `wildcards` has the position of each `*` in the source.
    init(_ word: Bytes, wildcards: [Int], allowsRandom: Bool) throws(SubjectTransform.Invalid) {
        let call = Call(word, wildcards: wildcards)
        if word.first == UInt8(ascii: "$"), Call.integer(word.dropFirst()) != nil {
            self = .wildcard(try call.position(word.dropFirst()))
        } else if word.count > 4, word.starts(with: "{{".utf8), word.suffix(2) == [0x7d, 0x7d] {
            self = try call.parse(allowsRandom: allowsRandom)
        } else {
            guard word.withUnsafeBytes(Subject.isLiteral) else {
                throw .destination("invalid subject")
            }
            self = .literal(Array(word))
        }
    }

    /// A token of the form `{{name(arguments)}}`.
    private struct Call {
        typealias Invalid = SubjectTransform.Invalid

        let word: Bytes
        let wildcards: [Int]

        init(_ word: Bytes, wildcards: [Int]) {
            self.word = word
            self.wildcards = wildcards
        }

        func parse(allowsRandom: Bool) throws(Invalid) -> MappingToken {
            let text = Self.trimmed(word.dropFirst(2).dropLast(2))
            guard let open = text.firstIndex(of: UInt8(ascii: "(")), text.last == UInt8(ascii: ")")
            else { throw invalid("unknown function") }
            let name = String(decoding: Self.trimmed(text[..<open]), as: UTF8.self).lowercased()
            let list = Self.trimmed(text[(open + 1)...].dropLast())
            let arguments = list.split(
                separator: UInt8(ascii: ","),
                omittingEmptySubsequences: list.isEmpty
            )
            .map(Self.trimmed)
            switch name {
            case "wildcard":
                try expect(1...1, arguments)
                return .wildcard(try position(arguments[0]))
            case "partition":
                try expect(1...Subject.tokenCountMax, arguments)
                var positions: [Int] = []
                for argument in arguments.dropFirst() { positions.append(try position(argument)) }
                return .partition(count: UInt32(try size(arguments[0])), positions)
            case "random" where allowsRandom:
                try expect(1...1, arguments)
                return .random(count: UInt32(try size(arguments[0])))
            case "split":
                try expect(2...2, arguments)
                guard !arguments[1].isEmpty else { throw invalidArgument }
                return .split(try position(arguments[0]), delimiter: Array(arguments[1]))
            case _:
                guard let cut = Cut(rawValue: name) else { throw invalid("unknown function") }
                try expect(2...2, arguments)
                return .cut(cut, try position(arguments[0]), size: try size(arguments[1]))
            }
        }

        /// Returns the position of the wildcard with this number, which counts from 1.
        func position(_ argument: Bytes) throws(Invalid) -> Int {
            guard let number = Self.integer(argument) else { throw invalidArgument }
            guard number >= 1, number <= wildcards.count else {
                throw invalid("wildcard index out of range", suffix: ": [\(number)]")
            }
            return wildcards[number - 1]
        }

        private func size(_ argument: Bytes) throws(Invalid) -> Int {
            guard let number = Self.integer(argument), number >= 0, number <= Int32.max else {
                throw invalidArgument
            }
            return number
        }

        private func expect(_ count: ClosedRange<Int>, _ arguments: [Bytes]) throws(Invalid) {
            guard !count.contains(arguments.count) else { return }
            let amount = arguments.count < count.lowerBound ? "not enough" : "too many"
            throw invalid("\(amount) arguments passed to the function")
        }

        private var invalidArgument: Invalid {
            invalid("function argument is invalid or in the wrong format")
        }

        private func invalid(_ reason: String, suffix: String = "") -> Invalid {
            let token = String(decoding: word.prefix(256), as: UTF8.self)
            return .destination("invalid mapping destination: \(reason) in \(token)\(suffix)")
        }

        static func integer(_ text: Bytes) -> Int? { Int(String(decoding: text, as: UTF8.self)) }

        private static func trimmed(_ text: Bytes) -> Bytes {
            var rest = text.drop { $0 == 0x20 }
            while rest.last == 0x20 { rest.removeLast() }
            return rest
        }
    }

    // MARK: Mapping

    /// A pattern for the one or more tokens that this token becomes.
    var pattern: [UInt8] {
        switch self {
        case .literal(let bytes): bytes
        case .wildcard, .partition, .random, .cut(.left, _, _), .cut(.right, _, _): [Subject.any]
        case .rest, .cut, .split: [Subject.rest]
        }
    }

    /// How often the token can make the node read a whole subject, for a short result.
    var scanCount: Int {
        switch self {
        case .partition(_, let positions): positions.count - Set(positions).count + 1
        case .split(_, let delimiter): delimiter.count
        case .literal, .rest, .wildcard, .random, .cut: 0
        }
    }

    /// Appends the result for a subject that matches the source, and has these tokens.
    func write(
        _ tokens: [Bytes],
        of subject: [UInt8],
        into result: inout [UInt8],
        draw: (UInt32) -> UInt32
    ) {
        switch self {
        case .literal(let bytes): result += bytes
        case .rest(let position): result += subject[tokens[position].startIndex...]
        case .wildcard(let position): result += tokens[position]
        case .partition(let count, let positions):
            // 32-bit FNV-1a, so that partitions match nats-server's.
            var hash: UInt32 = 0x811c_9dc5
            for part in positions.isEmpty ? [subject[...]] : positions.map({ tokens[$0] }) {
                for byte in part { hash = (hash ^ UInt32(byte)) &* 0x0100_0193 }
            }
            result += String(hash % max(1, count)).utf8
        case .random(let count): result += String(draw(max(1, count))).utf8
        case .cut(let cut, let position, let size):
            let parts = Self.parts(of: tokens[position], cut, size: size)
            result += parts.joined(separator: [Subject.separator])
        case .split(let position, let delimiter):
            let parts = Self.parts(of: tokens[position], between: delimiter)
            result += parts.joined(separator: [Subject.separator])
        }
    }

    /// Cuts a token, which stays whole unless it is longer than `size`.
    private static func parts(of token: Bytes, _ cut: Cut, size: Int) -> [Bytes] {
        guard size > 0, size < token.count else { return [token] }
        func slices(_ rest: Bytes) -> [Bytes] {
            stride(from: 0, to: rest.count, by: size).map { rest.dropFirst($0).prefix(size) }
        }
        switch cut {
        case .left: return [token.prefix(size)]
        case .right: return [token.suffix(size)]
        case .splitFromLeft: return [token.prefix(size), token.dropFirst(size)]
        case .splitFromRight: return [token.dropLast(size), token.suffix(size)]
        case .sliceFromLeft: return slices(token)
        case .sliceFromRight:
            let odd = token.count % size
            return (odd > 0 ? [token.prefix(odd)] : []) + slices(token.dropFirst(odd))
        }
    }

    /// Splits a token and drops the empty parts; a token with no other parts stays whole.
    private static func parts(of token: Bytes, between delimiter: [UInt8]) -> [Bytes] {
        var parts: [Bytes] = []
        var (start, index) = (token.startIndex, token.startIndex)
        while index < token.endIndex {
            guard token[index...].starts(with: delimiter) else {
                index += 1
                continue
            }
            if start < index { parts.append(token[start..<index]) }
            index += delimiter.count
            start = index
        }
        if start < token.endIndex { parts.append(token[start...]) }
        return parts.isEmpty ? [token] : parts
    }
}
