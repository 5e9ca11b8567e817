import WiberAppProtocol
import WiberBase

/// The parameters of a request in the protocol `awsQuery`, which is a form with dotted names.
///
///     Action=TagQueue&Tag.1.Key=team&Tag.1.Value=mail
struct QueryForm {
    /// A parameter, with the part of its name that is not read yet, and its escaped value.
    private struct Pair {
        var path: ArraySlice<UInt8>
        let value: UnsafeRawBufferPointer

        var first: ArraySlice<UInt8> { path.prefix { $0 != UInt8(ascii: ".") } }
        var rest: Pair { Pair(path: path.dropFirst(first.count + 1), value: value) }
    }

    private var pairs: [Pair] = []

    /// Borrows the parameters of several forms.
    init(_ forms: [UnsafeRawBufferPointer]) throws(Problem) {
        for form in forms {
            var start = 0
            var count = 0
            while start < form.count {
                count += 1
                guard count <= Shape.valuesMax else { throw .tooMany("the request") }
                let end = ByteSearch.firstIndex(of: 0x26, in: form, from: start) ?? form.count
                let name = form[start..<end].prefix(1_024).prefix { $0 != UInt8(ascii: "=") }
                let value = form[min(name.endIndex + 1, end)..<end]
                let path = try Self.unescaped(.init(rebasing: name))
                pairs.append(Pair(path: path[...], value: .init(rebasing: value)))
                start = end + 1
            }
        }
    }

    /// Returns the parameters that `members` has, and like SQS ignores all others.
    func decode(as members: [Shape.Member]) throws(Problem) -> Record {
        try Self.structure(members, pairs)
    }

    private static func structure(
        _ members: [Shape.Member],
        _ pairs: [Pair]
    ) throws(Problem) -> Record {
        var record: Record = [:]
        let names = pairs.map(\.first)
        for member in members {
            var own: [Pair] = []
            for (name, pair) in zip(names, pairs)
            where name == member.queryName.utf8[...] || name == member.name.utf8[...] {
                own.append(pair.rest)
            }
            if !own.isEmpty { record.add(member.name, try value(member.shape, own, member.name)) }
        }
        try members.checkRequired(in: record)
        return record
    }

    private static func value(
        _ shape: Shape,
        _ pairs: [Pair],
        _ name: ByteString
    ) throws(Problem) -> Datum {
        switch shape {
        case .text, .validText: return .bytes(try text(pairs, name))
        case .binary:
            guard let data = Base64.decode(try text(pairs, name)) else {
                throw .invalid("Invalid \(name): use base64.")
            }
            return .bytes(data)
        case .number:
            guard let number = Int64(try text(pairs, name)[...].shown) else {
                throw .invalid("Invalid \(name): use a whole number.")
            }
            return .number(number)
        case .flag: return .flag(try text(pairs, name).elementsEqual("true".utf8))
        case .structure(let members): return .record(try structure(members, pairs))
        case .list(let element):
            var values: [Datum] = []
            for own in try elements(pairs, name) { values.append(try value(element, own, name)) }
            return .list(values)
        case .map(let key, let element):
            let members = [Shape.Member(key).required, Shape.Member("Value", element).required]
            var map: Record = [:]
            for own in try elements(pairs, name) {
                let entry = try structure(members, own).entries
                let key = ByteString(bytes: entry[0].value.bytes ?? [])
                guard !map.entries.contains(where: { $0.name == key }) else { throw .repeated(key) }
                map.add(key, entry[1].value)
            }
            return .record(map)
        }
    }

    /// Groups the parameters of a list or a map by their index.
    ///
    /// AWS's own examples leave out the index of a single element, and SDKs send an empty list as
    /// its bare name.
    private static func elements(_ pairs: [Pair], _ name: ByteString) throws(Problem) -> [[Pair]] {
        var groups: [UInt64: [Pair]] = [:]
        for pair in pairs where !pair.path.isEmpty || !pair.value.isEmpty {
            guard let byte = pair.first.first, !byte.isAlphanumeric || byte <= 0x39 else {
                groups[0, default: []].append(pair)
                continue
            }
            guard let index = pair.first.decimal, (1...UInt64(Int32.max)).contains(index) else {
                throw .invalid("Invalid index in \(name): number the elements from 1.")
            }
            groups[index, default: []].append(pair.rest)
        }
        guard groups.count <= Shape.elementsMax else { throw .tooMany(name) }
        return groups.sorted { $0.key < $1.key }.map(\.value)
    }

    private static func text(_ pairs: [Pair], _ name: ByteString) throws(Problem) -> [UInt8] {
        guard pairs.count == 1 else { throw .repeated(name) }
        guard pairs[0].path.isEmpty else { throw .invalid("Invalid \(name): give it one value.") }
        return try unescaped(pairs[0].value)
    }

    private static func unescaped(_ text: UnsafeRawBufferPointer) throws(Problem) -> [UInt8] {
        guard let decoded = Escaping.percent.decode(text, space: UInt8(ascii: "+")) else {
            throw .invalid("The form has a malformed escape. Write a percent sign as %25.")
        }
        return decoded
    }
}
