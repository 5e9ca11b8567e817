public import WiberBase

/// The claims of a provider's token, whose signature and times the host has verified.
public struct ProviderClaims: Equatable, Sendable {
    /// The objects in lists that contain a value: a number for each, by the name of its list.
    public typealias Objects = [ByteString: Int]

    typealias Value = (text: ByteString, objects: Objects)

    /// One condition of a rule, and the values that may still meet it.
    private struct Condition {
        let name: ByteString
        let accepted: [ByteString]
        var values: [Value]

        var isMet: Bool {
            values.contains { value in
                accepted.contains { pattern in
                    pattern.utf8.last == UInt8(ascii: "*")
                        ? value.text.utf8.starts(with: pattern.utf8.dropLast())
                        : value.text == pattern
                }
            }
        }

        /// The name up to its first dot from `offset` on; `nil` if there is no such dot.
        func parent(from offset: Int) -> ByteString? {
            let bytes = Array(name.utf8)
            return bytes[offset...].firstIndex(of: UInt8(ascii: ".")).map {
                ByteString(bytes: bytes[..<$0])
            }
        }
    }

    /// The values of each claim as text, where `a.b` names the member `b` of the object `a`.
    public var values: [ByteString: [ByteString]]
    /// Whether the console has got them, in an ID token for its own client.
    public var isForConsole = false
    /// The objects around each value that has any, by its claim and its index.
    private var objects: [ByteString: [Int: Objects]] = [:]

    /// Creates the claims of an access token.
    public init(_ values: [ByteString: [ByteString]]) { self.values = values }

    /// The values of a claim; none if it is missing.
    public subscript(name: ByteString) -> [ByteString] { values[name] ?? [] }

    /// Adds a value to a claim.
    public mutating func append(_ value: ByteString, to name: ByteString, in around: Objects) {
        let index = self[name].count
        if !around.isEmpty { objects[name, default: [:]][index] = around }
        values[name, default: []].append(value)
    }

    /// The values of a claim, except those beside a claim `NAME_verified` that is not true.
    ///
    /// Many providers let a user enter any email address or phone number (OpenID Connect Core §5.1).
    func verifiedValues(of name: ByteString) -> [Value] {
        let flags = allValues(of: ByteString(bytes: Array(name.utf8) + "_verified".utf8))
        let unverified = Set(flags.filter { $0.text != "true" }.map(\.objects))
        return allValues(of: name).filter { !unverified.contains($0.objects) }
    }

    private func allValues(of name: ByteString) -> [Value] {
        let around = objects[name] ?? [:]
        return self[name].enumerated().map { ($1, around[$0] ?? [:]) }
    }

    /// Returns the claims that the conditions name, or `nil` if the conditions do not hold.
    ///
    /// All conditions on a list of objects must hold for one object, whose values are returned.
    func values(meeting conditions: [ByteString: [ByteString]]) -> [ByteString: [ByteString]]? {
        let all = conditions.map {
            Condition(name: $0, accepted: $1, values: verifiedValues(of: $0))
        }
        return Self.meet(all, from: 0).map { met in
            Dictionary(uniqueKeysWithValues: met.map { ($0.name, $0.values.map(\.text)) })
        }
    }

    /// Checks conditions whose names have the same first `offset` bytes.
    private static func meet(_ conditions: [Condition], from offset: Int) -> [Condition]? {
        guard conditions.allSatisfy(\.isMet) else { return nil }
        var met: [Condition] = []
        for (parent, group) in Dictionary(grouping: conditions, by: { $0.parent(from: offset) }) {
            guard let parent else {
                met += group
                continue
            }
            guard let narrowed = meet(group, inOneObjectOf: parent) else { return nil }
            met += narrowed
        }
        return met
    }

    private static func meet(
        _ conditions: [Condition],
        inOneObjectOf parent: ByteString
    ) -> [Condition]? {
        // A parent that is no list is a single object.
        let tables = conditions.map { Dictionary(grouping: $0.values) { $0.objects[parent] ?? -1 } }
        for object in tables[0].keys.sorted() {
            var narrowed = conditions
            for index in narrowed.indices { narrowed[index].values = tables[index][object] ?? [] }
            if let met = meet(narrowed, from: parent.utf8.count + 1) { return met }
        }
        return nil
    }
}
