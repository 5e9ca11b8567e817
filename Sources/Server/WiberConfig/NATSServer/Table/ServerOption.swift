/// One key of nats-server's configuration file, and what Wiber does with it.
struct ServerOption: Sendable {
    /// The three classes of keys.
    enum Treatment: Sendable {
        /// The key does what it does on nats-server.
        case honored
        /// The key has no effect, and the server logs that when it starts.
        case ignored
        /// The key stops the start, unless its value asks for nothing that Wiber lacks.
        case refused(unless: @Sendable (SettingValue) -> Bool)
    }

    /// The name that stands for every key that no other option of the block has.
    static let anyName = "*"

    /// The usual name, and then its aliases, in lower case.
    let names: [String]
    let treatment: Treatment
    /// The key's effect, or else the reason why it is ignored or refused.
    let explanation: String
    /// The keys of the value, if that is a block or a list of blocks.
    let block: OptionBlock?

    /// The usual name, which is the only one that the readers of settings see.
    var name: String { names[0] }

    /// `names` is separated by spaces, here and below.
    static func honored(_ names: String, _ effect: String, _ block: OptionBlock? = nil) -> Self {
        Self(names, .honored, effect, block)
    }

    static func ignored(_ names: String, _ reason: String, _ block: OptionBlock? = nil) -> Self {
        Self(names, .ignored, reason, block)
    }

    static func refused(
        _ names: String,
        _ reason: String,
        unless isHarmless: @escaping @Sendable (SettingValue) -> Bool = { $0.isEmpty }
    ) -> Self {
        Self(names, .refused(unless: isHarmless), reason, nil)
    }

    private init(_ names: String, _ treatment: Treatment, _ text: String, _ block: OptionBlock?) {
        self.names = names.split(separator: " ").map(String.init)
        self.treatment = treatment
        explanation = text
        self.block = block
    }
}

/// The keys that one kind of block may have.
struct OptionBlock: Sendable {
    let options: [ServerOption]

    init(_ options: [ServerOption]) { self.options = options }

    /// Finds the option of a key in lower case.
    subscript(key: String) -> ServerOption? {
        options.first { $0.names.contains(key) }
            ?? options.first { $0.name == ServerOption.anyName }
    }
}
