import WiberBase

/// A value in a configuration file of either syntax: Wiber's YAML, or that of nats-server.
///
/// The readers in this directory give the keys their meaning. A syntax decides only which keys a
/// block has, how a number or a duration is written, and how an error shows its place
/// (docs/design/protocols.md#configuration-readers). The description of an error follows "Invalid
/// KEY:", and has no final period.
protocol ConfigurationValue {
    /// Whether the syntax refuses values that nats-server corrects or ignores.
    static var isStrict: Bool { get }

    /// Whether the value has keys.
    var isBlock: Bool { get }
    /// Whether the value is empty text, an empty list or an empty block.
    var isEmpty: Bool { get }

    /// Passes each key of a block to `apply`, which returns whether it knows the key.
    func read(_ section: Section, _ apply: (String, Self) throws -> Bool) throws(OptionError)
    /// Converts each key and value of a block whose keys the user chooses.
    func entries<Item>(
        of noun: String,
        _ convert: (String, Self) throws -> Item
    ) throws(OptionError) -> [Item]
    /// Converts each item of a list. With `allowsOne`, YAML also takes one item without a list.
    func list<Item>(
        of noun: String,
        allowsOne: Bool,
        _ convert: (Self) throws -> Item
    ) throws(OptionError) -> [Item]

    /// Any text, which the caller checks.
    func string() throws(OptionError) -> String
    func nonEmptyString() throws(OptionError) -> String
    /// One line of text; `nil` if the syntax lets empty text stand for none.
    func optionalString() throws(OptionError) -> String?
    /// A password or a token.
    func secret() throws(OptionError) -> String
    func flag() throws(OptionError) -> Bool

    func integer(in range: ClosedRange<Int>) throws(OptionError) -> Int
    /// A count; `nil` if the value selects the default.
    func limit(in range: ClosedRange<Int>) throws(OptionError) -> Int?
    /// The same for a number of bytes.
    func size(in range: ClosedRange<Int>) throws(OptionError) -> Int?
    /// A duration of at most 24 hours; `nil` if the value selects the default.
    func optionalDuration() throws(OptionError) -> Instant.Span?
    /// The same for a duration that may be much longer.
    func lifetime() throws(OptionError) -> Instant.Span?

    /// The account that an export or an import names.
    func accountName() throws(OptionError) -> AccountName
    /// Any account of this server, including the global one.
    func localAccount() throws(OptionError) -> AccountName
}

extension ConfigurationValue {
    func list<Item>(
        of noun: String,
        _ convert: (Self) throws -> Item
    ) throws(OptionError) -> [Item] {
        try list(of: noun, allowsOne: false, convert)
    }

    /// A duration of at most 24 hours, or `standard` if the value selects the default.
    func duration(or standard: Instant.Span) throws(OptionError) -> Instant.Span {
        try optionalDuration() ?? standard
    }

    /// A count for which zero permits nothing; `nil` for no limit.
    func allowance() throws(OptionError) -> Int? {
        isZero ? 0 : try limit(in: 1...Int.max)
    }

    /// The same for a number of bytes.
    func sizeAllowance() throws(OptionError) -> Int? {
        isZero ? 0 : try size(in: 1...Int.max)
    }

    /// Refuses, in YAML only, something that nats-server accepts and that is probably a mistake.
    func refuseIfStrict(_ isMistake: Bool, _ reason: String) throws(OptionError) {
        if Self.isStrict, isMistake { throw OptionError(reason) }
    }

    private var isZero: Bool { (try? Int(string().prefix { !$0.isLetter })) == 0 }
}
