import WiberBase

/// The encoding of the settings that rename, republish and copy messages.
///
///     flags      8 bits: 1 transform, 2 republish, 4 headers only, 8 mirror, 16 mirror_direct
///     transform  source and destination as strings, only with its flag
///     republish  the same, only with its flag
///     origins    a 16-bit count, then for each: name, remote, start sequence u64, start time u64,
///                filter, its transforms after their 16-bit count, and the name and the deliver
///                subject of its consumer, which are empty if it has none
///
/// The prefix of an imported API takes the place of the remote, and is followed by a dot.
///
/// A second setting has the mode (8 bits) and the deliver prefix of each external origin.
extension TopicConfiguration.Copying {
    private typealias Transform = TopicConfiguration.Transform

    /// The mode of an origin that has none, which occurs only in backups of commit c7260db3.
    ///
    /// Those backups may also lack the second setting. Such a copy consumed an origin in another
    /// account, but not one in another cluster.
    private static let unsetMode: UInt8 = 3

    var encoded: [UInt8] {
        let flags = [
            transform != nil, republish != nil, republish?.isHeadersOnly == true, mirror != nil,
            isMirrorDirect,
        ]
        var bytes = [flags.reversed().reduce(UInt8(0)) { $0 << 1 | ($1 ? 1 : 0) }]
        func append(_ rule: Transform?) {
            guard let rule else { return }
            bytes.appendString(rule.source)
            bytes.appendString(rule.destination)
        }
        append(transform)
        append(republish?.transform)
        bytes.appendInteger(UInt16(clamping: origins.count))
        for origin in origins {
            bytes.appendString(origin.name)
            bytes.appendString(
                origin.importPrefix.isEmpty ? origin.remote : "\(origin.importPrefix)."
            )
            bytes.appendInteger(origin.startSequence)
            bytes.appendInteger(origin.startTime.rawValue)
            bytes.appendString(origin.filter)
            bytes.appendInteger(UInt16(clamping: origin.transforms.count))
            for rule in origin.transforms { append(rule) }
            bytes.appendString(origin.consumer?.name ?? "")
            bytes.appendString(origin.consumer?.deliverSubject ?? "")
        }
        return bytes
    }

    var encodedModes: [UInt8] {
        origins.filter(\.isRemote).reduce(into: []) { bytes, origin in
            bytes.append(origin.mode.rawValue)
            bytes.appendString(origin.deliverPrefix)
        }
    }

    mutating func decodeModes(_ reader: inout ByteReader) throws(CodecError) {
        var all = origins
        for index in all.indices where all[index].isRemote {
            let number = try reader.integer(UInt8.self)
            if let mode = TopicConfiguration.Origin.Mode(rawValue: number) {
                all[index].mode = mode
            } else if number != Self.unsetMode {
                throw .invalid(field: "mode", value: UInt64(number))
            }
            all[index].deliverPrefix = try reader.byteString(limit: 255)
        }
        if mirror == nil { sources = all } else { mirror = all.first }
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        self.init()
        let flags = try reader.integer(UInt8.self)
        guard flags < 32 else { throw .invalid(field: "flags", value: UInt64(flags)) }
        if flags & 1 != 0 { transform = try Self.rule(&reader) }
        if flags & 2 != 0 { republish = TopicConfiguration.Republish(try Self.rule(&reader)) }
        republish?.isHeadersOnly = flags & 4 != 0
        isMirrorDirect = flags & 16 != 0
        let isMirror = flags & 8 != 0
        for _ in 0..<(try Self.count(&reader, most: isMirror ? 1 : Self.sourcesMax)) {
            var origin = TopicConfiguration.Origin(name: try reader.byteString(limit: 255))
            let place = try reader.byteString(limit: 256)
            if place.utf8.last == UInt8(ascii: ".") {
                origin.importPrefix = ByteString(bytes: place.utf8.dropLast())
            } else {
                origin.remote = place
            }
            if !origin.remote.isEmpty { origin.mode = .passive }  // See `unsetMode`.
            origin.startSequence = try reader.integer()
            origin.startTime = try reader.identifier()
            origin.filter = try reader.byteString(limit: 4_096)
            for _ in 0..<(try Self.count(&reader, most: Self.transformsMax)) {
                origin.transforms.append(try Self.rule(&reader))
            }
            let consumer = TopicConfiguration.OriginConsumer(
                name: try reader.byteString(limit: 255),
                deliverSubject: try reader.byteString(limit: 4_096)
            )
            if consumer != .init() { origin.consumer = consumer }
            if isMirror { mirror = origin } else { sources.append(origin) }
        }
    }

    private static func rule(_ reader: inout ByteReader) throws(CodecError) -> Transform {
        Transform(
            source: try reader.byteString(limit: 4_096),
            destination: try reader.byteString(limit: 4_096)
        )
    }

    private static func count(_ reader: inout ByteReader, most: Int) throws(CodecError) -> UInt16 {
        let count = try reader.integer(UInt16.self)
        guard count <= most else { throw .invalid(field: "count", value: UInt64(count)) }
        return count
    }
}
