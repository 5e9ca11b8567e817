import Testing

/// A target without I/O, and the modules that it may import.
struct PureTarget: CustomTestStringConvertible {
    let name: String
    let imports: Set<String>
    var testDescription: String { name }

    init(_ name: String, _ imports: Set<String>) {
        self.name = name
        self.imports = imports
    }
}

@Suite("Tidy: pure targets")
struct PureTargetTests {
    /// The pure targets that are not layers of a shard.
    static let otherTargets = [
        PureTarget("WiberNATSProtocol", []),
        PureTarget("WiberBase", ["CWiber"]),
        PureTarget("WiberTime", ["WiberBase"]),
        PureTarget("WiberRaft", ["WiberBase"]),
        PureTarget("WiberLog", ["WiberBase"]),
        PureTarget("WiberSubject", ["WiberBase"]),
        PureTarget("WiberAuth", ["WiberBase", "WiberSubject"]),
        PureTarget("WiberTopic", ["WiberBase", "WiberTime", "WiberSubject"]),
        PureTarget("WiberDedup", ["WiberBase", "WiberLog", "WiberTopic"]),
        PureTarget("WiberIndexFiles", ["WiberBase", "WiberLog", "WiberSubject"]),
        PureTarget("WiberMeta", ["WiberAuth", "WiberBase", "WiberSubject"]),
        PureTarget(
            "WiberBackup",
            ["WiberAuth", "WiberBase", "WiberLog", "WiberTopic", "WiberMeta"]
        ),
        PureTarget("WiberJSON", ["WiberBase"]),
        PureTarget("WiberPeerProtocol", ["WiberAuth", "WiberBase", "WiberTime"]),
        PureTarget(
            "WiberClientProtocols",
            [
                "WiberAuth", "WiberBase", "WiberJSON", "WiberPeerProtocol", "WiberSettings",
                "WiberTime",
            ]
        ),
        PureTarget("WiberMQTT", ["WiberBase"]),
        PureTarget("WiberSettings", ["WiberBase", "WiberJSON", "WiberSubject"]),
        PureTarget("WiberAppProtocol", ["WiberBase", "WiberJSON"]),
        PureTarget("WiberSQS", ["WiberAppProtocol", "WiberBase", "WiberJSON"]),
        PureTarget("WiberConsumer", ["WiberBase", "WiberTime", "WiberSubject"]),
        PureTarget(
            "WiberJetStream",
            [
                "WiberBase", "WiberTime", "WiberSubject", "WiberJSON", "WiberPeerProtocol",
                "WiberClientProtocols", "WiberConsumer", "WiberSettings",
            ]
        ),
        PureTarget(
            "WiberSnapshot",
            [
                "WiberBase", "WiberSubject", "WiberJSON", "WiberTopic", "WiberBackup",
                "WiberClientProtocols", "WiberConsumer", "WiberJetStream",
            ]
        ),
        PureTarget(
            "WiberSim",
            foundations.union([
                "WiberShardContext", "WiberReplica", "WiberNode", "WiberRaftReference",
            ])
        ),
        PureTarget(
            "WiberGuides",
            foundations.union(["WiberShardContext", "WiberReplica", "WiberNode", "WiberSim"])
        ),
        PureTarget("WiberRaftReference", ["WiberBase", "WiberRaft"]),
        PureTarget("WiberModelCheck", ["WiberBase", "WiberRaft", "WiberRaftReference"]),
    ]

    /// The targets below the shard, which every layer of the shard may import.
    static let foundations: Set<String> = [
        "WiberBase", "WiberTime", "WiberRaft", "WiberLog", "WiberSubject", "WiberTopic",
        "WiberMeta", "WiberBackup", "WiberJSON", "WiberPeerProtocol", "WiberClientProtocols",
        "WiberConsumer", "WiberJetStream", "WiberAuth", "WiberDedup", "WiberSnapshot", "WiberMQTT",
        "WiberAppProtocol", "WiberSettings", "WiberIndexFiles", "WiberSQS",
    ]

    /// The layers of a shard, from the bottom up.
    ///
    /// Each may import the layers before it.
    static let shardLayers = [
        "WiberShardContext", "WiberStorage", "WiberTransport", "WiberReplica", "WiberRepair",
        "WiberCluster", "WiberBroker", "WiberDelivery", "WiberCopies", "WiberJetStreamService",
        "WiberFrontend", "WiberTextService", "WiberLeafService", "WiberMonitoring",
        "WiberMQTTService", "WiberAppService", "WiberNode",
    ]

    static let targets =
        otherTargets
        + shardLayers.enumerated().map { index, name in
            // The control plane and repair are independent of each other.
            let lower = shardLayers[..<index].filter {
                name != "WiberCluster" || $0 != "WiberRepair"
            }
            let knowsClients = shardLayers[...index].contains("WiberDelivery")
            let allowed = foundations.subtracting(knowsClients ? [] : ["WiberClientProtocols"])
            return PureTarget(name, allowed.union(lower))
        }

    /// Identifiers that introduce threads, clocks, randomness or output, with their replacements.
    static let banned = [
        "async": "an event in, an effect out",
        "await": "an event in, an effect out",
        "actor": "a value that one shard owns",
        "Task": "an event in, an effect out",
        "AsyncStream": "an effect",
        "Mutex": "one owner",
        "Atomic": "one owner",
        "MainActor": "one owner",
        "ContinuousClock": "the Instant that is passed in",
        "SuspendingClock": "the Instant that is passed in",
        "SystemRandomNumberGenerator": "the RandomSource that is passed in",
        "print": "a trace effect",
    ]

    @Test(arguments: targets)
    func `a pure target imports only the modules in its row`(target: PureTarget) throws {
        for file in try Project.swiftFiles(of: target.name) {
            for (line, module) in Self.imports(in: file.text)
            where !target.imports.contains(module) {
                Issue.record("\(file):\(line): \(target.name) may not import \(module)")
            }
        }
    }

    @Test(arguments: targets)
    func `a pure target has no concurrency, clock, randomness or output`(target: PureTarget) throws
    {
        for file in try Project.swiftFiles(of: target.name) {
            for word in SwiftCode(file.text).words {
                guard let instead = Self.banned[word.text] else { continue }
                Issue.record("\(file):\(word.line): \(word.text) is banned here; use \(instead)")
            }
        }
    }

    /// The uses of `capacity` that cannot change a result.
    ///
    /// The first two are dictionaries, whose capacity is exact. The others only free memory.
    static let harmlessCapacities: Set = [
        "KeyOrder: links", "KeyOrder: tails", "FrameReader: rest",
        "PendingAcknowledgements: subjects",
    ]

    @Test(arguments: targets)
    func `a pure target ignores array capacities, which depend on malloc`(target: PureTarget) throws
    {
        for file in try Project.swiftFiles(of: target.name)
        where file.text.contains(".capacity") {
            let code = SwiftCode(file.text)
            let words = code.words
            let name = "\(file)".split(separator: "/").last?.dropLast(".swift".count) ?? ""
            for (owner, word) in zip(words, words.dropFirst()) where word.text == "capacity" {
                guard code.bytes[word.offset - 1] == UInt8(ascii: "."),
                    code.bytes[word.offset + word.text.count] != UInt8(ascii: "("),
                    !Self.harmlessCapacities.contains("\(name): \(owner.text)")
                else { continue }
                Issue.record("\(file):\(word.line): capacity differs between runs; use the count")
            }
        }
    }

    @Test func `an import is found after its access level and attributes`() {
        let text = """
            import A
            public import B
            @testable import C
            package import struct D.E
            // import F
            let text = "import G"
            """
        #expect(Self.imports(in: text).map(\.module) == ["A", "B", "C", "D"])
    }

    /// The modules that a file imports, each with its line.
    static func imports(in text: String) -> [(line: Int, module: String)] {
        let kinds: Set<Substring> = ["class", "enum", "func", "let", "protocol", "struct", "var"]
        var imports: [(line: Int, module: String)] = []
        for (index, line) in SwiftCode(text).lines.enumerated() {
            let words = line.split(separator: " ")
            guard let keyword = words.firstIndex(of: "import") else { continue }
            guard let path = words[(keyword + 1)...].first(where: { !kinds.contains($0) }),
                let module = path.split(separator: ".").first
            else { continue }
            imports.append((index + 1, String(module)))
        }
        return imports
    }
}
