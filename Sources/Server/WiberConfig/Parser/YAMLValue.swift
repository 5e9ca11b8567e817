import WiberBase
import Yams

/// A value of Wiber's YAML, for the readers that both syntaxes share.
///
/// An error does not end the reading of a block or a list, so that one run reports all errors. The
/// block then fails with an error that is marked as reported.
struct YAMLValue: ConfigurationValue {
    fileprivate final class Report {
        var reader: ConfigurationReader

        init(_ reader: ConfigurationReader) { self.reader = reader }
    }

    static let isStrict = true
    private static let countMax = 1_000_000_000

    fileprivate let node: Node
    /// The name of the value in an error.
    fileprivate let name: String
    fileprivate let report: Report

    var isBlock: Bool { node.mapping != nil }

    var isEmpty: Bool {
        node.mapping?.isEmpty ?? node.sequence?.isEmpty ?? (node.isNull || node.string == "")
    }

    // MARK: Blocks and lists

    func read(_ section: Section, _ apply: (String, Self) throws -> Bool) throws(OptionError) {
        let fields = try required {
            $0.fields(node, section.noun, known: section.keys, hasSecrets: section.hasSecrets)
        }
        let values = section.keys.compactMap { key in fields[key].map { child($0, key) } }
        _ = try all(values) { value in
            value.attempt {
                guard try apply($0.name, $0) else { throw OptionError("no reader knows this key") }
            }
        }
    }

    func entries<Item>(
        of noun: String,
        _ convert: (String, Self) throws -> Item
    ) throws(OptionError) -> [Item] {
        guard isBlock || node.isNull else {
            throw OptionError("expected one `KEY: VALUE` per line")
        }
        return try all(Array(node.mapping ?? [:])) { key, value in
            guard let text = report.reader.text(key, noun, limit: 1_024) else { return nil }
            return child(value, "\(noun) '\(ConfigurationReader.shown(text))'")
                .attempt(at: key) { try convert(text, $0) }
        }
    }

    func list<Item>(
        of noun: String,
        allowsOne: Bool,
        _ convert: (Self) throws -> Item
    ) throws(OptionError) -> [Item] {
        let isOne = allowsOne && node.sequence == nil && !node.isNull
        let items = isOne ? [node] : try required { $0.list(node, name) }
        return try all(items) { child($0, noun).attempt(convert) }
    }

    // MARK: Text and numbers

    func string() throws(OptionError) -> String {
        guard let text = node.scalar?.string else { throw OptionError("expected a single value") }
        return text
    }

    func nonEmptyString() throws(OptionError) -> String {
        try required { $0.text(node, name, limit: 1_024) }
    }

    func optionalString() throws(OptionError) -> String? { try nonEmptyString() }

    func secret() throws(OptionError) -> String {
        // A template that lacks a value must not yield the password "null".
        guard !node.isNull else { throw OptionError("expected non-empty text") }
        return try nonEmptyString()
    }

    func flag() throws(OptionError) -> Bool { try required { $0.flag(node, name) } }

    func integer(in range: ClosedRange<Int>) throws(OptionError) -> Int {
        try required { $0.integer(node, name, in: range.clamped(to: Int.min...Self.countMax)) }
    }

    func limit(in range: ClosedRange<Int>) throws(OptionError) -> Int? { try integer(in: range) }

    func size(in range: ClosedRange<Int>) throws(OptionError) -> Int? {
        min(Int(clamping: try required { $0.bytes(node, name) }), range.upperBound)
    }

    func optionalDuration() throws(OptionError) -> Instant.Span? {
        try required { $0.timeout(node, name) }
    }

    func lifetime() throws(OptionError) -> Instant.Span? {
        Instant.Span(nanoseconds: try required { $0.duration(node, name) })
    }

    func accountName() throws(OptionError) -> AccountName { try localAccount() }

    func localAccount() throws(OptionError) -> AccountName {
        try required { $0.knownAccount(node) }
    }

    // MARK: Errors

    /// Returns the result of `body`, or reports its error at `place` or else at this value.
    fileprivate func attempt<Item>(at place: Node? = nil, _ body: (Self) throws -> Item) -> Item? {
        do {
            return try body(self)
        } catch {
            if (error as? OptionError)?.isReported != true {
                report.reader.error(place ?? node, "Invalid \(name): \(error).")
            }
            return nil
        }
    }

    private func child(_ node: Node, _ name: String) -> Self {
        Self(node: node, name: name, report: report)
    }

    /// Converts every part, and then fails if one of them gave no result.
    private func all<Part, Item>(
        _ parts: [Part],
        _ convert: (Part) -> Item?
    ) throws(OptionError) -> [Item] {
        let items = parts.compactMap(convert)
        guard items.count == parts.count else { throw .reported }
        return items
    }

    /// Calls a method of the reader that reports an error when it returns `nil`.
    private func required<Item>(
        _ body: (inout ConfigurationReader) -> Item?
    ) throws(OptionError) -> Item {
        guard let item = body(&report.reader) else { throw .reported }
        return item
    }
}

extension ConfigurationReader {
    /// Passes a node to one of the shared readers.
    ///
    /// - Returns: `nil` without a node, and after an error, which this reader then has.
    mutating func value<Item>(
        _ node: Node?,
        _ name: String,
        _ body: (YAMLValue) throws -> Item
    ) -> Item? {
        guard let node else { return nil }
        let report = YAMLValue.Report(self)
        defer { self = report.reader }
        return YAMLValue(node: node, name: name, report: report).attempt(body)
    }

    /// Passes each key of a block to `apply`.
    ///
    /// - Returns: The node of each known key, valid or not; `nil` if the node is not a block.
    mutating func read(
        _ node: Node,
        _ section: Section,
        _ apply: (String, YAMLValue) throws -> Bool
    ) -> [String: Node]? {
        var fields: [String: Node] = [:]
        _ = value(node, section.noun) { block in
            try block.read(section) { key, value in
                fields[key] = value.node
                return try apply(key, value)
            }
        }
        return node.mapping == nil ? nil : fields
    }
}

extension OptionError {
    fileprivate static var reported: OptionError {
        var error = OptionError("")
        error.isReported = true
        return error
    }
}
