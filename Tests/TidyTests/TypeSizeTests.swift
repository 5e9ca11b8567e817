import Testing

/// Limits whole types, because extensions can spread a large type over many small files.
@Suite("Tidy: type sizes")
struct TypeSizeTests {
    typealias Limit = (lines: Int, storedProperties: Int)

    static let defaultLimit: Limit = (1_200, 30)
    /// The limit for the types of the simulator, which no node runs.
    static let simulatorLinesMax = 1_600
    /// The limits of the other types that may be longer.
    ///
    /// `Raft` is one algorithm. Do not raise a figure or add a type.
    static let longTypes = [
        "Raft": 1_600, "MetaState": 1_600, "NATSRouter": 1_400, "ConfigurationParser": 1_400,
    ]
    /// `ShardCore` only builds the components and connects them, so it stays under 800 lines.
    static let shardCoreLinesMax = 799
    /// Plain records of settings, which may have any number of properties.
    static let settingsRecords: Set<String> = ["NodeLimits"]
    /// Types that exceed a limit, with their recorded sizes.
    ///
    /// Each may grow by 10% at most.
    ///
    /// Do not raise a figure or add a type. Put new state into a new type.
    static let recordedSizes: [String: Limit] = ["Machine": (165, 51)]

    static func limit(for name: String, isOfSimulator: Bool) -> Limit {
        var limit = defaultLimit
        if isOfSimulator { limit.lines = simulatorLinesMax }
        if let lines = longTypes[name] { limit.lines = lines }
        if let recorded = recordedSizes[name] {
            let grown: Limit = (recorded.lines * 11 / 10, recorded.storedProperties * 11 / 10)
            limit.lines = max(limit.lines, grown.lines)
            limit.storedProperties = max(limit.storedProperties, grown.storedProperties)
        }
        if settingsRecords.contains(name) { limit.storedProperties = .max }
        if name == "ShardCore" { limit.lines = shardCoreLinesMax }
        return limit
    }

    @Test func `no type has too many lines or stored properties`() throws {
        let types = TypeSize.all(in: try Project.swiftFiles(under: "Sources"))
        let simulator = try Project.folders(in: "Sources/Simulator")
        for type in types {
            let limit = Self.limit(for: type.name, isOfSimulator: simulator.contains(type.target))
            for (size, allowed, unit) in [
                (type.lines, limit.lines, "lines"),
                (type.storedProperties, limit.storedProperties, "stored properties"),
            ] where size > allowed {
                Issue.record(
                    """
                    \(type.target).\(type.name) has \(size) \(unit), and the limit is \(allowed). \
                    Move one responsibility into a new type.
                    """
                )
            }
        }
        let listed = Self.settingsRecords.union(Self.recordedSizes.keys).union(["ShardCore"])
            .union(Self.longTypes.keys)
        let missing = listed.subtracting(types.map(\.name))
        #expect(missing.isEmpty, "These types no longer exist. Update the lists in this suite.")
    }

    @Test func `a type's size includes its extensions and excludes its nested types`() {
        let declaration = """
            public final class A<T>: P {
                struct B { // }
                    let nested = "{"
                }
                func f() {
                    let local = 1
                }
            }
            """
        let extensions = """
            extension A
            where T: P {
            }
            extension A.B {}
            extension [A] {}
            """
        let sizes = TypeSize.all(in: [
            TextFile(path: "Sources/F/One/A.swift", text: declaration),
            TextFile(path: "Sources/F/One/A+More.swift", text: extensions),
            TextFile(path: "Sources/F/Two/A.swift", text: "enum A {}"),
        ])
        #expect(
            sizes == [
                TypeSize(target: "One", name: "A", lines: 8),
                TypeSize(target: "One", name: "A.B", lines: 4, storedProperties: 1),
                TypeSize(target: "Two", name: "A", lines: 1),
            ]
        )
    }

    @Test(arguments: [
        ("let a: Int", 1),
        ("@usableFromInline package private(set) var a = [1].map { $0 }", 1),
        ("unowned let a: (\nInt\n) -> Void", 1),
        ("var a: Int {\n// Why.\ndidSet {}\n}", 1),
        ("@Flag(\nhelp: text\n) var a = false", 1),
        ("var a: Int { 1 }", 0),
        ("var a:\n[Int]\n{\n[]\n}", 0),
        ("static let a = 1", 0),
        ("class var a: Int { 1 }", 0),
    ])
    func `only stored instance properties are counted`(member: String, count: Int) {
        let blocks = TypeScanner.blocks(in: "class A {\n\(member)\n}")
        #expect(blocks.map(\.storedProperties) == [count])
    }
}
