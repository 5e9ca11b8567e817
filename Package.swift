// swift-tools-version:6.2
import PackageDescription

/// The settings without unsafe flags.
let librarySettings: [SwiftSetting] = [
    .treatAllWarnings(as: .error),
    // A fresh clone resolves the newest minor releases. Their deprecations must not break the
    // build.
    .treatWarning("DeprecatedDeclaration", as: .warning),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    // Debug builds compile files in batches, and the batch decides which module seems to own a C
    // struct such as `stat`. The check then rejects correct code.
    .enableUpcomingFeature("MemberImportVisibility", .when(configuration: .release)),
]

// Only this package needs `@testable`. Dependencies compile faster without it.
let settings = librarySettings + [.unsafeFlags(["-enable-testing"], .when(traits: ["Testable"]))]

/// Optimizes a target in debug builds, and keeps the debug checks.
///
/// Tests spend most of their time in simulations and model checks. This cuts it to a third.
let quickTests: SwiftSetting = .unsafeFlags(
    ["-O", "-whole-module-optimization", "-num-threads", "2"],
    .when(configuration: .debug)
)

/// A library target without dependencies outside this package.
func pure(_ name: String, _ dependencies: [Target.Dependency] = []) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: settings + [quickTests])
}

/// The tests of one target.
func tests(
    _ name: String,
    _ dependencies: [Target.Dependency] = [],
    exclude: [String] = []
) -> Target {
    .testTarget(
        name: name,
        dependencies: dependencies,
        exclude: exclude,
        // Optimizing the tests' own code would take longer than it saves.
        swiftSettings: settings + [.unsafeFlags(["-Onone"])]
    )
}

let package = Package(
    name: "wiber",
    products: [
        .executable(name: "wiber", targets: ["wiber"]),
        .library(name: "WiberClient", targets: ["WiberClient"]),
        .library(name: "WiberEmbedded", targets: ["WiberEmbedded"]),
    ],
    traits: [
        .trait(name: "Mutants", description: "Deliberate bugs, one at a time, for ./dev mutants."),
        .trait(name: "Testable", description: "An optimized build that tests can import."),
    ],
    dependencies: [
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.0"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.0"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.0"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.5.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.0"),
        .package(
            url: "https://github.com/hummingbird-project/hummingbird",
            from: "2.28.0",
            traits: []
        ),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.0"),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        .target(
            name: "CWiber",
            cSettings: [.unsafeFlags(["-std=c17", "-Wall", "-Werror"])],
            // Link statically, so that the binary needs only the C and C++ runtimes.
            linkerSettings: [.linkedLibrary(":libzstd.a"), .linkedLibrary(":libcrypt.a")]
        ),
        .target(name: "WiberNATSProtocol", swiftSettings: librarySettings),
        pure("WiberBase", ["CWiber"]),
        pure("WiberTime", ["WiberBase"]),
        pure("WiberRaft", ["WiberBase"]),
        pure("WiberLog", ["WiberBase"]),
        pure("WiberSubject", ["WiberBase"]),
        pure("WiberAuth", ["WiberBase", "WiberSubject"]),
        pure("WiberTopic", ["WiberBase", "WiberSubject"]),
        pure(
            "WiberMeta",
            [
                "WiberBase", "WiberSubject",
            ]
        ),
        pure("WiberWire", ["WiberAuth", "WiberBase", "WiberTime"]),
        pure(
            "WiberConsumer",
            [
                "WiberBase", "WiberTime",
            ]
        ),
        pure(
            "WiberJetStream",
            [
                "WiberBase", "WiberConsumer", "WiberSubject", "WiberTime", "WiberWire",
            ]
        ),
        pure("WiberBackup", ["WiberBase", "WiberTopic", "WiberMeta"]),
        pure(
            "WiberShard",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberLog", "WiberSubject", "WiberTime",
                "WiberTopic", "WiberWire",
            ]
        ),
        pure(
            "WiberStorage",
            [
                "WiberBase", "WiberLog", "WiberShard",
            ]
        ),
        pure(
            "WiberTransport",
            [
                "WiberAuth", "WiberBase", "WiberLog", "WiberMeta", "WiberRaft", "WiberShard",
                "WiberStorage", "WiberWire",
            ]
        ),
        pure(
            "WiberReplica",
            [
                "WiberBase", "WiberLog", "WiberRaft", "WiberShard", "WiberStorage",
                "WiberTime", "WiberTopic", "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberRepair",
            [
                "WiberBase", "WiberLog", "WiberRaft", "WiberReplica", "WiberShard",
                "WiberStorage", "WiberTopic", "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberCluster",
            [
                "WiberAuth",
                "WiberBase", "WiberLog", "WiberMeta", "WiberRaft", "WiberReplica",
                "WiberShard", "WiberStorage", "WiberSubject", "WiberTopic", "WiberTransport",
                "WiberWire",
            ]
        ),
        pure(
            "WiberBroker",
            [
                "WiberBackup", "WiberBase", "WiberCluster", "WiberConsumer", "WiberJetStream",
                "WiberLog", "WiberMeta", "WiberRaft", "WiberRepair", "WiberReplica",
                "WiberShard", "WiberStorage", "WiberSubject", "WiberTime", "WiberTopic",
                "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberDelivery",
            [
                "WiberBase", "WiberBroker", "WiberCluster", "WiberConsumer", "WiberJetStream",
                "WiberLog", "WiberMeta", "WiberRaft", "WiberReplica", "WiberShard",
                "WiberStorage", "WiberSubject", "WiberTopic", "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberStreams",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker", "WiberCluster",
                "WiberConsumer", "WiberDelivery", "WiberJetStream", "WiberMeta", "WiberRaft",
                "WiberReplica", "WiberShard", "WiberStorage", "WiberSubject", "WiberTopic",
                "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberFrontend",
            [
                "WiberAuth", "WiberBase", "WiberBroker", "WiberCluster", "WiberConsumer",
                "WiberDelivery", "WiberJetStream", "WiberLog", "WiberMeta", "WiberRaft",
                "WiberRepair", "WiberReplica", "WiberShard", "WiberStorage", "WiberStreams",
                "WiberSubject", "WiberTime", "WiberTopic", "WiberTransport", "WiberWire",
            ]
        ),
        pure(
            "WiberNode",
            [
                "WiberAuth",
                "WiberBackup", "WiberBase", "WiberBroker", "WiberCluster", "WiberConsumer",
                "WiberDelivery", "WiberFrontend", "WiberLog", "WiberMeta", "WiberRaft",
                "WiberRepair", "WiberReplica", "WiberShard", "WiberStorage", "WiberStreams",
                "WiberTime", "WiberTopic", "WiberTransport", "WiberWire",
            ]
        ),
        .target(
            name: "WiberSim",
            dependencies: [
                "WiberBackup", "WiberBase", "WiberConsumer", "WiberJetStream", "WiberLog",
                "WiberMeta", "WiberNode", "WiberRaft", "WiberReplica", "WiberShard",
                "WiberTime", "WiberTopic", "WiberWire",
            ],
            // Exclusivity checks cost 5 % of a seed's time, and the simulator holds no user data.
            // Test builds keep the checks.
            swiftSettings: settings + [
                quickTests,
                .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
                .unsafeFlags(["-enforce-exclusivity=checked"], .when(traits: ["Testable"])),
            ]
        ),
        // Model checks for tests and developer tools. The `wiber` binary does not link them.
        pure("WiberModelCheck", ["WiberBase", "WiberRaft", "WiberSim"]),
        .target(
            name: "WiberSecurity",
            dependencies: [
                "CWiber", "WiberAuth", "WiberBase", "WiberClient", "WiberNATSProtocol",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "SwiftASN1", package: "swift-asn1"),
                .product(name: "X509", package: "swift-certificates"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberNIO",
            dependencies: [
                "CWiber", "WiberAuth", "WiberBase", "WiberLog", "WiberNode", "WiberSecurity",
                "WiberShard", "WiberTopic",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberClient",
            dependencies: [
                "WiberNATSProtocol",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOConcurrencyHelpers", package: "swift-nio"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "SwiftASN1", package: "swift-asn1"),
            ],
            // Calls stay on the caller's actor, so a publish from the main actor costs no hop.
            swiftSettings: librarySettings + [
                .enableUpcomingFeature("NonisolatedNonsendingByDefault")
            ]
        ),
        .target(name: "CConsole", cSettings: [.unsafeFlags(["-std=c23", "-Wall", "-Werror"])]),
        .target(
            name: "WiberConfig",
            dependencies: [
                "WiberAuth", "WiberBase", "WiberNATSProtocol", "WiberShard", "WiberTime",
                "WiberWire",
                .product(name: "Yams", package: "Yams"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberNATSConfig",
            dependencies: ["WiberAuth", "WiberBase", "WiberConfig", "WiberShard"],
            swiftSettings: settings
        ),
        .target(
            name: "WiberAdminClient",
            dependencies: [
                "WiberBackup", "WiberBase", "WiberClient", "WiberConfig", "WiberConsumer",
                "WiberJetStream", "WiberSubject", "WiberTopic", "WiberWire",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberBench",
            dependencies: [
                "WiberAdminClient", "WiberBase", "WiberConfig", "WiberNATSProtocol",
                "WiberWire",
                .product(name: "Histogram", package: "hdrhistogram-swift"),
            ],
            swiftSettings: settings
        ),
        .target(name: "WiberSimRunner", dependencies: ["WiberSim"], swiftSettings: settings),
        .target(
            name: "WiberConsole",
            dependencies: [
                "CConsole", "CWiber", "WiberConfig", "WiberSim", "WiberWire",
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "NIOCore", package: "swift-nio"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberHTTP",
            dependencies: [
                "CWiber", "WiberAdminClient", "WiberAuth", "WiberBackup", "WiberBase",
                "WiberClient", "WiberConfig", "WiberConsole", "WiberConsumer",
                "WiberFrontend", "WiberJetStream", "WiberNIO", "WiberNode", "WiberSecurity",
                "WiberShard", "WiberSubject", "WiberWire",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "NIOTLS", package: "swift-nio"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberServer",
            dependencies: [
                "CWiber", "WiberAdminClient", "WiberAuth", "WiberBackup", "WiberBase",
                "WiberConfig", "WiberHTTP", "WiberLog", "WiberNIO", "WiberNode",
                "WiberSecurity", "WiberShard", "WiberWire",
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberDropIn",
            dependencies: [
                "WiberConfig", "WiberLog", "WiberNATSConfig", "WiberNIO", "WiberServer",
                "WiberShard", "WiberWire",
            ],
            swiftSettings: settings
        ),
        .target(
            name: "WiberEmbedded",
            dependencies: [
                "WiberAuth", "WiberClient", "WiberConfig", "WiberLog", "WiberNIO", "WiberServer",
                "WiberShard", "WiberWire",
                .product(name: "Logging", package: "swift-log"),
            ],
            swiftSettings: settings + [.enableUpcomingFeature("NonisolatedNonsendingByDefault")]
        ),
        .target(
            name: "WiberCLI",
            dependencies: [
                "CWiber", "WiberAdminClient", "WiberAuth", "WiberBackup", "WiberBase",
                "WiberBench", "WiberClient", "WiberConfig", "WiberConsole", "WiberConsumer",
                "WiberDropIn", "WiberHTTP", "WiberJetStream", "WiberLog", "WiberNIO",
                "WiberNode", "WiberSecurity", "WiberServer", "WiberShard", "WiberSim",
                "WiberSimRunner", "WiberTime", "WiberWire",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "wiber",
            dependencies: ["WiberCLI"],
            swiftSettings: settings,
            // Keeps libz.so.1, which the binary never calls, out of its required libraries.
            linkerSettings: [.unsafeFlags(["-L", Context.packageDirectory + "/packaging/stubs"])]
        ),
        .executableTarget(
            name: "mutants",
            dependencies: ["WiberBase", "WiberModelCheck", "WiberSim"],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "explore",
            dependencies: [
                "WiberModelCheck",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "clientrate",
            dependencies: ["WiberClient"],
            swiftSettings: settings
        ),
        // Shared by the fuzzer and the tests that replay its corpus.
        pure(
            "WiberFuzz",
            [
                "WiberAuth", "WiberBase", "WiberConsumer", "WiberJetStream", "WiberNATSProtocol",
                "WiberSubject", "WiberWire",
            ]
        ),
        .target(
            name: "WiberFuzzTargets",
            dependencies: [
                "WiberAuth", "WiberBase", "WiberConfig", "WiberFuzz", "WiberLog",
                "WiberNATSConfig", "WiberNode", "WiberShard", "WiberSim", "WiberTopic",
            ],
            swiftSettings: settings
        ),
        // An in-memory disk, shared by the log and node tests.
        .target(
            name: "TestDisk",
            dependencies: ["WiberBase", "WiberLog"],
            path: "Tests/TestDisk",
            swiftSettings: settings + [quickTests]
        ),
        tests("TidyTests"),
        tests(
            "EndToEndTests",
            ["WiberNATSProtocol", .product(name: "Crypto", package: "swift-crypto")],
            exclude: ["Clients"]
        ),
        tests("WiberBaseTests", ["CWiber", "WiberBase"]),
        tests(
            "WiberRaftTests",
            ["WiberBase", "WiberModelCheck", "WiberRaft"],
            exclude: ["Traces"]
        ),
        tests("WiberModelCheckTests", ["WiberBase", "WiberModelCheck", "WiberRaft", "WiberSim"]),
        tests("WiberNATSProtocolTests", ["WiberBase", "WiberNATSProtocol"]),
        tests("WiberAuthTests", ["WiberAuth", "WiberBase"]),
        tests(
            "WiberSecurityTests",
            [
                "WiberAuth", "WiberBase", "WiberClient", "WiberNATSProtocol", "WiberSecurity",
                .product(name: "Crypto", package: "swift-crypto"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOEmbedded", package: "swift-nio"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "SwiftASN1", package: "swift-asn1"),
                .product(name: "X509", package: "swift-certificates"),
            ]
        ),
        tests("WiberTimeTests", ["WiberBase", "WiberTime"]),
        tests("WiberLogTests", ["TestDisk", "WiberBase", "WiberLog"]),
        tests("WiberSubjectTests", ["WiberBase", "WiberSubject"]),
        tests(
            "WiberFuzzTests",
            [
                "WiberBase", "WiberFuzz", "WiberFuzzTargets",
            ],
            exclude: ["Corpus"]
        ),
        tests("WiberTopicTests", ["WiberBase", "WiberTopic"]),
        tests(
            "WiberShardTests",
            [
                "WiberBase", "WiberShard", "WiberWire",
            ]
        ),
        tests(
            "WiberReplicaTests",
            [
                "WiberBase", "WiberReplica", "WiberShard",
            ]
        ),
        tests(
            "WiberRepairTests",
            [
                "WiberBase", "WiberRepair",
            ]
        ),
        tests(
            "WiberFrontendTests",
            [
                "WiberBase", "WiberFrontend",
            ]
        ),
        tests(
            "WiberNodeTests",
            [
                "WiberAuth",
                "TestDisk", "WiberBackup", "WiberBase", "WiberBroker", "WiberCluster",
                "WiberConsumer", "WiberFrontend", "WiberJetStream", "WiberLog", "WiberMeta",
                "WiberNode", "WiberRaft", "WiberRepair", "WiberReplica", "WiberShard",
                "WiberStorage", "WiberSubject", "WiberTime", "WiberTopic", "WiberTransport",
                "WiberWire",
            ]
        ),
        tests(
            "WiberSimTests",
            [
                "WiberBase", "WiberLog", "WiberSim",
            ],
            exclude: ["World/golden-traces.txt"]
        ),
        tests(
            "WiberNIOTests",
            [
                "WiberBase", "WiberLog", "WiberNIO", "WiberNode", "WiberShard", "WiberTopic",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ]
        ),
        tests(
            "WiberConfigTests",
            [
                "WiberAuth", "WiberBase", "WiberConfig", "WiberNode", "WiberShard", "WiberTime",
            ]
        ),
        tests(
            "WiberAdminClientTests",
            [
                "WiberAdminClient", "WiberBackup", "WiberBase", "WiberBench", "WiberClient",
            ]
        ),
        tests(
            "WiberHTTPTests",
            [
                "WiberAdminClient", "WiberAuth", "WiberBase", "WiberFrontend", "WiberHTTP",
                "WiberJetStream", "WiberNode", "WiberShard",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOEmbedded", package: "swift-nio"),
            ]
        ),
        tests(
            "WiberServerTests",
            [
                "WiberAdminClient", "WiberAuth", "WiberBase", "WiberHTTP", "WiberNIO", "WiberNode",
                "WiberSecurity", "WiberServer", "WiberShard",
            ]
        ),
        tests(
            "WiberCLITests",
            [
                "WiberAdminClient", "WiberBase", "WiberCLI", "WiberConfig", "WiberNode",
                "WiberShard",
            ]
        ),
        tests(
            "WiberWireTests",
            [
                "WiberAuth", "WiberBase", "WiberFuzz", "WiberWire",
            ]
        ),
        tests(
            "WiberJetStreamTests",
            [
                "WiberBase", "WiberConsumer", "WiberJetStream", "WiberWire",
            ],
            exclude: ["Consumers/create-requests.txt"]
        ),
        tests(
            "WiberNATSConfigTests",
            [
                "WiberAuth", "WiberBase", "WiberConfig", "WiberNATSConfig", "WiberShard",
            ]
        ),
        tests(
            "WiberEmbeddedTests",
            [
                "WiberClient", "WiberEmbedded",
                .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "Logging", package: "swift-log"),
            ]
        ),
        tests(
            "WiberClientTests",
            [
                "WiberClient",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ]
        ),
        tests("WiberConsumerTests", ["WiberBase", "WiberConsumer"]),
        tests("WiberMetaTests", ["WiberBase", "WiberMeta"]),
        tests(
            "WiberBackupTests",
            [
                "WiberBackup", "WiberBase", "WiberTopic",
            ]
        ),
    ]
)

// This target gets its `main` from libFuzzer, so only `./dev fuzz` can build it.
if Context.environment["WIBER_FUZZ"] != nil {
    package.targets.append(
        .executableTarget(
            name: "Fuzzer",
            dependencies: ["WiberFuzzTargets"],
            swiftSettings: settings + [.unsafeFlags(["-parse-as-library"])]
        )
    )
}
