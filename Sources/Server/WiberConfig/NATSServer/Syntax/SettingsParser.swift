import WiberAuth

/// Parses the syntax of nats-server's configuration file, which includes JSON.
///
///     # A comment. So is a line that starts with two slashes.
///     STORE = '/var/lib/nats'
///     server_name: $HOSTNAME
///     jetstream { domain: hub; store_dir: $STORE }
///     include ./users.conf
///
/// 1. A key replaces an earlier key of its block that has exactly the same spelling.
///
/// 2. A variable is an earlier key of an enclosing block, or else an environment variable, whose
///    text is parsed as a value.
///
/// 3. An included file adds its keys to the block, and does not see the variables of its parent.
struct SettingsParser {
    /// The deepest nesting of maps, lists, files and environment variables.
    static let depthMax = 32
    /// The most values in a file, where each use of a variable counts as all its values.
    ///
    /// Every four bytes of text permit one more, so that a long list of users can share a variable.
    static let valuesMax = 1_000_000
    /// The most times that a file includes another, directly or not.
    static let includesMax = 1_000

    private static let secretKeys = ["pass", "password", "token"]

    /// The settings of a block that is still open.
    private struct Scope {
        var settings: [Setting] = []
        var indexOfKey: [String: Int] = [:]

        mutating func add(_ setting: Setting) {
            let index = indexOfKey[setting.key] ?? settings.count
            indexOfKey[setting.key] = index
            if index < settings.count {
                settings[index] = setting
            } else {
                settings.append(setting)
            }
        }
    }

    /// The remaining work that a file and all that it refers to may cause.
    private struct Budget {
        var bytes = SettingsSource.lengthMax
        var values = valuesMax
        var includes = includesMax
    }

    private let source: SettingsSource
    private let path: String
    private var scanner: SettingsScanner
    private var budget: Budget
    /// The open blocks, outermost first.
    private var scopes = [Scope()]

    /// Returns the top-level settings in the order of the file.
    static func parse(
        _ bytes: [UInt8],
        path: String,
        source: SettingsSource = SettingsSource()
    ) throws(OptionError) -> [Setting] {
        let scanner = SettingsScanner(bytes, origin: nil)
        var parser = Self(source: source, path: path, scanner: scanner, budget: Budget())
        try parser.spend(bytes)
        return try parser.document(depth: 0)
    }

    /// Reads settings, any of which may be in braces that open no block of their own.
    private mutating func document(depth: Int) throws(OptionError) -> [Setting] {
        while true {
            // nats-server accepts a closing brace too many.
            scanner.skipGap(and: ",;}")
            if scanner.isAtEnd { return scopes[0].settings }
            if scanner.take("{") { try entries(depth: depth) } else { try entry(depth: depth) }
        }
    }

    /// Reads settings up to and including a closing brace.
    private mutating func entries(depth: Int) throws(OptionError) {
        while true {
            scanner.skipGap(and: ",;")
            if scanner.take("}") { return }
            guard !scanner.isAtEnd else { throw scanner.failure("a block has no closing '}'") }
            try entry(depth: depth)
        }
    }

    private mutating func entry(depth: Int) throws(OptionError) {
        let (line, isQuoted) = (scanner.line, scanner.isAt(anyOf: "\"'"))
        let key = try scanner.key()
        if !isQuoted, key.lowercased() == "include", scanner.isAt(anyOf: " \t") {
            try include(try scanner.fileName(), depth: depth)
            return try scanner.endValue()
        }
        scanner.skipSpace()
        guard !scanner.isAtEnd else { throw scanner.failure("expected a value") }
        let hasSeparator = scanner.take(":") || scanner.take("=")
        // Only inside a block may the value be on the line after its separator.
        if scopes.count > 1 { scanner.skipSpace() } else { scanner.skipBlanks() }
        let value = try value(depth: depth, isSecret: Self.secretKeys.contains(key.lowercased()))
        var setting = Setting(key: key, value: value, line: line, file: path)
        if !hasSeparator, let last = scopes.last?.settings.last, last.line == line {
            setting.followsSecret = Self.secretKeys.contains(last.key.lowercased())
        }
        scopes[scopes.count - 1].add(setting)
    }

    private mutating func value(depth: Int, isSecret: Bool) throws(OptionError) -> SettingValue {
        try spendValue(depth: depth)
        let value: SettingValue
        if scanner.take("{") {
            scopes.append(Scope())
            try entries(depth: depth + 1)
            value = .map(scopes.removeLast().settings)
        } else if scanner.take("[") {
            value = .list(try items(depth: depth + 1))
        } else if let text = try scanner.delimitedString() {
            value = .text(text)
        } else {
            guard !scanner.isAt(anyOf: "\r\n]}") else { throw scanner.failure("expected a value") }
            let isVariable = scanner.isAt(anyOf: "$")
            let word = try scanner.word()
            value =
                isVariable && !Secret(word).isHash
                ? try variable(String(word.dropFirst()), depth: depth, isSecret: isSecret)
                : .text(word)
        }
        try scanner.endValue()
        return value
    }

    private mutating func items(depth: Int) throws(OptionError) -> [SettingValue] {
        var items: [SettingValue] = []
        while true {
            scanner.skipGap(and: ",")
            if scanner.take("]") { return items }
            guard !scanner.isAtEnd, !scanner.isAt(anyOf: ";") else {
                throw scanner.failure("expected a value or ']'")
            }
            items.append(try value(depth: depth, isSecret: false))
        }
    }

    private mutating func variable(
        _ name: String,
        depth: Int,
        isSecret: Bool
    ) throws(OptionError) -> SettingValue {
        for level in scopes.indices.reversed() {
            guard let index = scopes[level].indexOfKey[name] else { continue }
            scopes[level].settings[index].isVariable = true
            let value = scopes[level].settings[index].value
            try spend(value, depth: depth)
            return value
        }
        guard let text = source.environment[name] else {
            // The name may be a password that starts with a dollar sign.
            let isShown = !isSecret || name.allSatisfy { $0.isUppercase || $0 == "_" }
            let shown = isShown ? "$" + ConfigurationReader.shown(name) : "in a password or token"
            throw scanner.failure(
                "the variable \(shown) is not set. Set it, or use quotes if it is no variable"
            )
        }
        let bytes = Array("value=\(text)".utf8)
        let settings = try nested(bytes, path: path, origin: "$" + name, depth: depth)
        return settings.first?.value ?? .text("")
    }

    private mutating func include(_ name: String, depth: Int) throws(OptionError) {
        budget.includes -= 1
        guard budget.includes >= 0, depth + 1 < Self.depthMax else {
            throw scanner.failure("too many included files. Check whether a file includes itself")
        }
        let file = SettingsSource.path(of: name, includedBy: path)
        guard let bytes = source.read(file) else {
            throw scanner.failure("cannot read the included file \(file)")
        }
        for setting in try nested(bytes, path: file, origin: file, depth: depth) {
            scopes[scopes.count - 1].add(setting)
        }
    }

    /// Parses another text, with variables of its own and the same budget.
    private mutating func nested(
        _ bytes: [UInt8],
        path: String,
        origin: String,
        depth: Int
    ) throws(OptionError) -> [Setting] {
        try spend(bytes)
        let scanner = SettingsScanner(bytes, origin: origin)
        var parser = Self(source: source, path: path, scanner: scanner, budget: budget)
        defer { budget = parser.budget }
        return try parser.document(depth: depth + 1)
    }

    private mutating func spend(_ bytes: [UInt8]) throws(OptionError) {
        budget.bytes -= bytes.count
        budget.values += bytes.count / 4
        guard budget.bytes >= 0 else {
            throw scanner.failure("the configuration exceeds \(SettingsSource.lengthMax >> 20) MiB")
        }
    }

    /// Counts a variable's value as if it were written out, since its readers will walk all of it.
    private mutating func spend(_ value: SettingValue, depth: Int) throws(OptionError) {
        try spendValue(depth: depth)
        switch value {
        case .text: break
        case .list(let items): for item in items { try spend(item, depth: depth + 1) }
        case .map(let settings): for item in settings { try spend(item.value, depth: depth + 1) }
        }
    }

    private mutating func spendValue(depth: Int) throws(OptionError) {
        budget.values -= 1
        guard budget.values >= 0 else { throw scanner.failure("there are too many values") }
        guard depth < Self.depthMax else {
            throw scanner.failure("the values or variables are nested too deeply")
        }
    }
}
