import WiberMQTT

func bytes(_ text: String) -> [UInt8] { Array(text.utf8) }

func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

/// Reads words that are a hexadecimal byte, or after `'` a string that gets its length in front.
func fields(_ words: String) -> [UInt8] {
    words.split(separator: " ").flatMap { word -> [UInt8] in
        guard word.first == "'" else { return UInt8(word, radix: 16).map { [$0] } ?? [] }
        let string = word.utf8.dropFirst()
        return [UInt8(string.count >> 8), UInt8(string.count & 255)] + string
    }
}

/// Inserts the remaining length after the first byte of `fields(words)`.
func packet(_ words: String) -> [UInt8] {
    let all = fields(words)
    return all.prefix(1) + withLength(Array(all.dropFirst()))
}

func withLength(_ body: [UInt8]) -> [UInt8] {
    var (length, rest): ([UInt8], Int) = ([], body.count)
    while rest > 127 {
        length.append(UInt8(rest & 127) | 128)
        rest >>= 7
    }
    return length + [UInt8(rest)] + body
}

/// The words of a list of properties, with its length.
func list(_ words: String) -> String {
    withLength(fields(words)).map { String($0, radix: 16) }.joined(separator: " ")
}

func parse(
    _ input: [UInt8],
    _ version: MQTTVersion?,
    sizeMax: Int = 1 << 20
) throws -> (packet: ClientPacket, size: Int)? {
    try input.withUnsafeBytes { try PacketReader.next(in: $0, version: version, sizeMax: sizeMax) }
}

/// The reason code of the error that `body` throws.
func reason(_ body: () throws -> Void) -> ReasonCode? {
    do { try body() } catch { return (error as? MQTTError)?.reason }
    return nil
}

/// Every text of one to `lengthMax` pieces.
func combinations(of pieces: [String], lengthMax: Int) -> [String] {
    var (all, longest) = ([String](), [""])
    for _ in 0..<lengthMax {
        longest = longest.flatMap { start in pieces.map { start + $0 } }
        all += longest
    }
    return all
}
