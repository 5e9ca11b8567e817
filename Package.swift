// swift-tools-version:6.2
import PackageDescription

/// Whether to leave out all other packages, and the targets that need them.
///
/// `./dev test` and `./dev mutants` set this, so that they download and compile no library.
let isCoreOnly = Context.environment["WIBER_CORE"] != nil
/// The only test targets to build, or `nil` for all.
///
/// SwiftPM links them into one program.
let selectedTests = Context.environment["WIBER_TESTS"]?.split(separator: " ").map(String.init)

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
/// A program that embeds a node is then usable in its own debug build. `./dev test` compiles single
/// files without optimization instead, because that gives the first result sooner.
let optimizedInDebug: SwiftSetting = .unsafeFlags(
    isCoreOnly ? [] : ["-O", "-whole-module-optimization", "-num-threads", "2"],
    .when(configuration: .debug)
)

/// Lets the optimizer inline and specialize a target's `package` declarations in other targets.
///
/// Swift does that only for testable modules (docs/design/builds.md#optimization-across-modules).
let optimizedAcrossModules: SwiftSetting = .unsafeFlags(
    ["-enable-testing"],
    .when(configuration: .release)
)

/// The products of other packages that targets import, by package.
let libraries = [
    "async-http-client": ["AsyncHTTPClient"],
    "hdrhistogram-swift": ["Histogram"],
    "hummingbird": ["Hummingbird", "HummingbirdCore"],
    "jwt-kit": ["JWTKit"],
    "swift-argument-parser": ["ArgumentParser"],
    "swift-asn1": ["SwiftASN1"],
    "swift-certificates": ["X509"],
    "swift-crypto": ["Crypto", "CryptoExtras"],
    "swift-http-types": ["HTTPTypes"],
    "swift-log": ["Logging"],
    "swift-nio": [
        "NIOConcurrencyHelpers", "NIOCore", "NIOEmbedded", "NIOHTTP1", "NIOPosix", "NIOTLS",
        "NIOWebSocket",
    ],
    "swift-nio-ssl": ["NIOSSL"],
    "swift-service-lifecycle": ["ServiceLifecycle", "UnixSignals"],
    "SwiftCSV": ["SwiftCSV"],
    "Yams": ["Yams"],
]

/// The imports of `WiberClient`.
///
/// Without the trait `Server`, SwiftPM fetches only their packages.
let clientImports: [String] = [
    "WiberNATSProtocol", "Crypto", "Logging", "NIOConcurrencyHelpers", "NIOCore", "NIOPosix",
    "NIOSSL", "NIOTLS", "ServiceLifecycle", "SwiftASN1", "UnixSignals",
]

func dependencies(_ names: [String]) -> [Target.Dependency] {
    names.map { name in
        guard let owner = libraries.first(where: { $0.value.contains(name) }) else {
            return .target(name: name)
        }
        let condition: TargetDependencyCondition? =
            owner.value.contains(where: clientImports.contains) ? nil : .when(traits: ["Server"])
        return .product(name: name, package: owner.key, condition: condition)
    }
}

func library(
    _ name: String,
    _ imports: [String] = [],
    settings: [SwiftSetting] = settings
) -> Target {
    .target(name: name, dependencies: dependencies(imports), swiftSettings: settings)
}

/// A library without I/O, clocks, randomness or concurrency.
func pure(_ name: String, _ imports: [String] = [], adding more: [SwiftSetting] = []) -> Target {
    library(name, imports, settings: settings + [optimizedInDebug, optimizedAcrossModules] + more)
}

func executable(
    _ name: String,
    _ imports: [String],
    adding more: [SwiftSetting] = [],
    linking: [LinkerSetting] = []
) -> Target {
    .executableTarget(
        name: name,
        dependencies: dependencies(imports),
        swiftSettings: settings + more,
        linkerSettings: linking
    )
}

func tests(_ name: String, _ imports: [String] = [], exclude: [String] = []) -> Target {
    .testTarget(
        name: name,
        dependencies: dependencies(imports),
        exclude: exclude,
        // Optimizing the tests' own code would take longer than it saves.
        swiftSettings: settings + [.unsafeFlags(["-Onone"])]
    )
}

/// Places targets in a folder of `Sources`, and their tests in the same folder of `Tests`.
func folder(_ name: String, _ targets: [Target]) -> [Target] {
    for target in targets {
        target.path = "\(target.isTest ? "Tests" : "Sources")/\(name)/\(target.name)"
    }
    return targets
}

/// Calls stay on the caller's actor, so a publish from the main actor costs no hop.
let staysOnActor = SwiftSetting.enableUpcomingFeature("NonisolatedNonsendingByDefault")

// A folder imports only from itself and from the folders before it (ARCHITECTURE.md).
var targets = folder(
    "Basics",
    [
        .target(
            name: "CWiber",
            cSettings: [.unsafeFlags(["-std=c17", "-Wall", "-Werror"])],
            // Link statically, so that the binary needs only the C and C++ runtimes.
            linkerSettings: [":libzstd.a", ":libz.a", ":libcrypt.a", ":libsodium.a"].map {
                LinkerSetting.linkedLibrary($0)
            } + [.unsafeFlags(["-Xlinker", "--wrap=read"])]  // See socket_read.c.
        ),
        pure("WiberBase", ["CWiber"]),
        pure("WiberTime", ["WiberBase"]),
        pure("WiberSubject", ["WiberBase"]),
        pure("WiberAuth", ["WiberBase", "WiberSubject"]),
        pure("WiberJSON", ["WiberBase"]),
        tests("WiberBaseTests", ["CWiber", "WiberBase"]),
        tests("WiberTimeTests", ["WiberBase", "WiberTime"]),
        tests("WiberSubjectTests", ["WiberBase", "WiberSubject"]),
        tests("WiberAuthTests", ["WiberAuth", "WiberBase", "WiberSubject"]),
        tests("WiberJSONTests", ["WiberBase", "WiberJSON"]),
    ]
)

targets += folder(
    "State",
    [
        pure("WiberRaft", ["WiberBase"]),
        pure("WiberLog", ["WiberBase"]),
        pure("WiberTopic", ["WiberBase", "WiberSubject"]),
        pure("WiberDedup", ["WiberBase", "WiberLog", "WiberTopic"]),
        pure("WiberIndexFiles", ["WiberBase", "WiberLog", "WiberSubject"]),
        pure("WiberMeta", ["WiberAuth", "WiberBase", "WiberSubject"]),
        pure("WiberConsumer", ["WiberBase", "WiberTime"]),
        pure("WiberBackup", ["WiberAuth", "WiberBase", "WiberLog", "WiberMeta", "WiberTopic"]),
        tests(
            "WiberRaftTests",
            ["WiberBase", "WiberModelCheck", "WiberRaft"],
            exclude: ["Traces"]
        ),
        tests("WiberLogTests", ["TestDisk", "WiberBase", "WiberLog"]),
        tests("WiberTopicTests", ["TestDisk", "WiberBase", "WiberSubject", "WiberTopic"]),
        tests(
            "WiberDedupTests",
            ["TestDisk", "WiberBase", "WiberDedup", "WiberLog", "WiberTopic"]
        ),
        tests(
            "WiberIndexFilesTests",
            ["TestDisk", "WiberBase", "WiberIndexFiles", "WiberLog", "WiberSubject"]
        ),
        tests("WiberMetaTests", ["TestDisk", "WiberAuth", "WiberBase", "WiberMeta"]),
        tests("WiberConsumerTests", ["TestDisk", "WiberBase", "WiberConsumer"]),
        tests(
            "WiberBackupTests",
            ["TestDisk", "WiberAuth", "WiberBackup", "WiberBase", "WiberTopic"]
        ),
    ]
)

targets += folder(
    "Protocols",
    [
        pure("WiberPeerProtocol", ["WiberAuth", "WiberBase"]),
        pure(
            "WiberClientProtocols",
            [
                "WiberAuth", "WiberBase", "WiberJSON", "WiberPeerProtocol", "WiberSettings",
                "WiberTime",
            ]
        ),
        pure(
            "WiberJetStream",
            [
                "WiberBase", "WiberClientProtocols", "WiberConsumer", "WiberJSON",
                "WiberPeerProtocol", "WiberSettings", "WiberSubject", "WiberTime",
            ]
        ),
        pure(
            "WiberSnapshot",
            [
                "WiberBackup", "WiberBase", "WiberClientProtocols", "WiberConsumer", "WiberJSON",
                "WiberJetStream", "WiberSubject", "WiberTopic",
            ]
        ),
        pure("WiberSettings", ["WiberBase", "WiberJSON", "WiberSubject"]),
        pure("WiberAppProtocol", ["WiberBase", "WiberJSON"]),
        tests("WiberAppProtocolTests", ["WiberAppProtocol", "WiberBase", "WiberJSON"]),
        pure("WiberSQS", ["WiberAppProtocol", "WiberBase", "WiberJSON"]),
        tests("WiberSQSTests", ["WiberAppProtocol", "WiberBase", "WiberSQS"]),
        pure("WiberMQTT", ["WiberBase"]),
        tests("WiberMQTTTests", ["WiberMQTT"]),
        library("WiberNATSProtocol", settings: librarySettings),
        tests(
            "WiberPeerProtocolTests",
            ["TestDisk", "WiberAuth", "WiberBase", "WiberPeerProtocol"]
        ),
        tests(
            "WiberClientProtocolsTests",
            ["WiberBase", "WiberClientProtocols", "WiberJSON", "WiberPeerProtocol"]
        ),
        tests(
            "WiberJetStreamTests",
            [
                "TestPages", "WiberBase", "WiberClientProtocols", "WiberConsumer", "WiberJSON",
                "WiberJetStream", "WiberSettings",
            ],
            exclude: ["Consumers/create-requests.txt"]
        ),
        tests(
            "WiberSnapshotTests",
            [
                "WiberBackup", "WiberBase", "WiberConsumer", "WiberJetStream", "WiberSnapshot",
                "WiberTopic",
            ],
            exclude: ["Samples"]
        ),
        tests("WiberNATSProtocolTests", ["WiberBase", "WiberNATSProtocol"]),
    ]
)

targets += folder(
    "Shard",
    [
        pure(
            "WiberShardContext",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberDedup", "WiberIndexFiles",
                "WiberJSON", "WiberLog",
                "WiberMeta", "WiberPeerProtocol", "WiberSettings", "WiberSubject", "WiberTime",
                "WiberTopic",
            ]
        ),
        pure(
            "WiberStorage",
            ["WiberBackup", "WiberBase", "WiberLog", "WiberPeerProtocol", "WiberShardContext"]
        ),
        pure(
            "WiberTransport",
            [
                "WiberAuth", "WiberBase", "WiberLog", "WiberMeta", "WiberPeerProtocol", "WiberRaft",
                "WiberShardContext", "WiberStorage",
            ]
        ),
        pure(
            "WiberReplica",
            [
                "WiberAuth", "WiberBase", "WiberDedup", "WiberIndexFiles", "WiberLog",
                "WiberPeerProtocol", "WiberRaft",
                "WiberShardContext", "WiberStorage", "WiberSubject", "WiberTime", "WiberTopic",
                "WiberTransport",
            ]
        ),
        pure(
            "WiberRepair",
            [
                "WiberBase", "WiberLog", "WiberPeerProtocol", "WiberRaft", "WiberReplica",
                "WiberShardContext", "WiberStorage", "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberCluster",
            [
                "WiberAuth", "WiberBase", "WiberLog", "WiberMeta", "WiberPeerProtocol", "WiberRaft",
                "WiberReplica", "WiberShardContext", "WiberStorage", "WiberSubject", "WiberTopic",
                "WiberTransport",
            ]
        ),
        pure(
            "WiberBroker",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberClientProtocols", "WiberCluster",
                "WiberConsumer", "WiberJSON", "WiberJetStream", "WiberLog", "WiberMeta",
                "WiberPeerProtocol", "WiberRaft", "WiberRepair", "WiberReplica", "WiberSettings",
                "WiberShardContext", "WiberStorage", "WiberSubject", "WiberTime", "WiberTopic",
                "WiberTransport",
            ]
        ),
        pure(
            "WiberDelivery",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker", "WiberClientProtocols",
                "WiberCluster", "WiberConsumer", "WiberJSON",
                "WiberJetStream", "WiberLog", "WiberMeta", "WiberPeerProtocol", "WiberRaft",
                "WiberReplica", "WiberShardContext", "WiberStorage", "WiberSubject", "WiberTopic",
                "WiberTransport",
            ]
        ),
        pure(
            "WiberCopies",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker", "WiberClientProtocols",
                "WiberCluster", "WiberConsumer", "WiberDelivery", "WiberJSON", "WiberJetStream",
                "WiberMeta", "WiberPeerProtocol", "WiberReplica", "WiberShardContext",
                "WiberSubject", "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberJetStreamService",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker", "WiberClientProtocols",
                "WiberCluster", "WiberConsumer", "WiberCopies", "WiberDelivery", "WiberJSON",
                "WiberJetStream", "WiberMeta", "WiberPeerProtocol", "WiberRaft", "WiberReplica",
                "WiberSQS", "WiberSettings", "WiberShardContext", "WiberSnapshot", "WiberStorage",
                "WiberSubject", "WiberTime", "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberFrontend",
            [
                "WiberAuth", "WiberBase", "WiberBroker", "WiberClientProtocols", "WiberCluster",
                "WiberConsumer", "WiberDelivery", "WiberJSON", "WiberJetStream",
                "WiberJetStreamService", "WiberLog", "WiberMeta", "WiberPeerProtocol", "WiberRaft",
                "WiberRepair", "WiberReplica", "WiberShardContext", "WiberStorage", "WiberSubject",
                "WiberTime", "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberTextService",
            [
                "WiberAuth", "WiberBase", "WiberBroker", "WiberClientProtocols", "WiberCluster",
                "WiberFrontend", "WiberJSON", "WiberJetStream", "WiberJetStreamService", "WiberLog",
                "WiberMeta", "WiberPeerProtocol", "WiberRaft", "WiberRepair", "WiberReplica",
                "WiberShardContext", "WiberStorage", "WiberSubject", "WiberTime", "WiberTopic",
                "WiberTransport",
            ]
        ),
        pure(
            "WiberLeafService",
            [
                "WiberAuth", "WiberBase", "WiberClientProtocols", "WiberFrontend", "WiberJSON",
                "WiberJetStream", "WiberPeerProtocol", "WiberShardContext", "WiberSubject",
                "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberMonitoring",
            [
                "WiberAuth", "WiberBase", "WiberBroker", "WiberClientProtocols", "WiberCluster",
                "WiberFrontend", "WiberJSON", "WiberJetStream", "WiberJetStreamService",
                "WiberLeafService", "WiberMeta", "WiberPeerProtocol", "WiberRaft", "WiberReplica",
                "WiberShardContext", "WiberSubject", "WiberTopic", "WiberTransport",
            ]
        ),
        pure(
            "WiberAppService",
            [
                "WiberAppProtocol", "WiberAuth", "WiberBase", "WiberClientProtocols",
                "WiberCluster", "WiberConsumer", "WiberCopies", "WiberFrontend", "WiberJSON",
                "WiberJetStream", "WiberJetStreamService", "WiberMeta", "WiberPeerProtocol",
                "WiberReplica", "WiberSQS", "WiberShardContext", "WiberSubject", "WiberTransport",
            ]
        ),
        pure(
            "WiberMQTTService",
            [
                "WiberAuth", "WiberBase", "WiberBroker", "WiberClientProtocols", "WiberCluster",
                "WiberConsumer", "WiberDelivery", "WiberFrontend", "WiberJSON",
                "WiberJetStream", "WiberJetStreamService", "WiberMQTT", "WiberMeta", "WiberReplica",
                "WiberShardContext", "WiberSubject", "WiberTopic",
            ]
        ),
        pure(
            "WiberNode",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker", "WiberClientProtocols",
                "WiberCluster", "WiberConsumer", "WiberDedup", "WiberIndexFiles", "WiberDelivery",
                "WiberCopies", "WiberFrontend",
                "WiberJSON", "WiberJetStream", "WiberJetStreamService", "WiberLeafService",
                "WiberLog",
                "WiberAppService",
                "WiberMQTTService", "WiberMeta", "WiberMonitoring", "WiberPeerProtocol",
                "WiberRaft", "WiberRepair", "WiberReplica", "WiberShardContext", "WiberStorage",
                "WiberTextService", "WiberTime", "WiberTopic", "WiberTransport",
            ]
        ),
        tests("WiberShardContextTests", ["WiberBase", "WiberJSON", "WiberShardContext"]),
        tests(
            "WiberReplicaTests",
            ["WiberBase", "WiberIndexFiles", "WiberReplica", "WiberShardContext"]
        ),
        tests("WiberRepairTests", ["WiberBase", "WiberRepair"]),
        tests("WiberMonitoringTests", ["WiberBase", "WiberMonitoring"]),
        tests(
            "WiberNodeTests",
            [
                "TestDisk", "WiberAuth", "WiberBackup", "WiberBase", "WiberBroker",
                "WiberClientProtocols", "WiberCluster", "WiberConsumer", "WiberDedup",
                "WiberCopies", "WiberIndexFiles",
                "WiberDelivery", "WiberFrontend", "WiberJSON", "WiberJetStream",
                "WiberJetStreamService", "WiberLog", "WiberMQTT", "WiberMQTTService", "WiberMeta",
                "WiberMonitoring", "WiberNode", "WiberPeerProtocol", "WiberRaft", "WiberRepair",
                "WiberReplica", "WiberSQS", "WiberSettings", "WiberShardContext", "WiberSim",
                "WiberStorage",
                "WiberSubject", "WiberTextService", "WiberTime", "WiberTopic", "WiberTransport",
            ]
        ),
    ]
)

targets += folder(
    "Libraries",
    [
        library("WiberClient", clientImports, settings: librarySettings + [staysOnActor]),
        tests("WiberClientTests", ["TestSetup", "WiberClient", "Logging", "NIOCore", "NIOPosix"]),
    ]
)

targets += folder(
    "Server",
    [
        library("WiberProcess", ["CWiber"]),
        library("WiberTerminal", ["WiberBase", "ArgumentParser"]),
        library(
            "WiberIdentity",
            [
                "WiberAuth", "WiberBase", "WiberClient", "WiberJSON", "AsyncHTTPClient", "Crypto",
                "JWTKit", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
            ]
        ),
        library(
            "WiberCredentials",
            [
                "CWiber", "WiberAuth", "WiberBase", "WiberClient", "WiberIdentity", "WiberJSON",
                "WiberMeta",
                "WiberNATSProtocol", "WiberSubject", "Crypto", "CryptoExtras",
                "NIOCore", "NIOSSL", "SwiftASN1", "X509",
            ]
        ),
        library(
            "WiberNIO",
            [
                "CWiber", "WiberAuth", "WiberBackup", "WiberBase", "WiberCredentials", "WiberDedup",
                "WiberIndexFiles",
                "WiberFrontend", "WiberJSON", "WiberLog", "WiberMeta", "WiberMonitoring",
                "WiberNode",
                "WiberPeerProtocol", "WiberShardContext", "WiberSubject", "WiberTopic", "Crypto",
                "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
                "NIOTLS", "NIOWebSocket",
            ]
        ),
        library(
            "WiberConfig",
            [
                "WiberAuth", "WiberBase", "WiberConsumer", "WiberJSON", "WiberJetStream",
                "WiberNATSProtocol", "WiberPeerProtocol", "WiberSettings", "WiberShardContext",
                "WiberSubject", "WiberTime", "Crypto", "Yams",
            ]
        ),
        library(
            "WiberArchiveStore",
            [
                "WiberBackup", "WiberBase", "WiberClient", "WiberConfig", "WiberJSON",
                "AsyncHTTPClient", "Crypto", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
            ]
        ),
        library(
            "WiberManagementAPI",
            [
                "WiberAuth", "WiberBase", "WiberConfig", "WiberConsumer", "WiberJSON",
                "WiberJetStream", "WiberSettings",
            ]
        ),
        library(
            "WiberNodeClient",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberClient", "WiberConfig", "WiberJSON",
                "WiberManagementAPI", "WiberNATSProtocol", "WiberSubject", "AsyncHTTPClient",
                "Logging", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL", "NIOTLS",
            ]
        ),
        library(
            "WiberOperations",
            [
                "WiberBase", "WiberClient", "WiberConfig", "WiberConsumer", "WiberJSON",
                "WiberJetStream", "WiberManagementAPI", "WiberNodeClient", "WiberSQS",
                "WiberSettings", "WiberSubject",
            ]
        ),
        library(
            "WiberAdminClient",
            [
                "WiberBackup", "WiberBase", "WiberClient", "WiberConfig", "WiberConsumer",
                "WiberJSON", "WiberJetStream", "WiberManagementAPI", "WiberNodeClient",
                "WiberSettings", "WiberSubject", "WiberTopic", "Crypto",
            ]
        ),
        library("WiberSeries", ["WiberBase", "WiberJSON", "WiberNIO", "WiberNode"]),
        library(
            "WiberHTTP",
            [
                "CWiber", "WiberAuth", "WiberBackup", "WiberBase", "WiberClient",
                "WiberClientProtocols", "WiberConfig", "WiberConsumer", "WiberCredentials",
                "WiberIdentity", "WiberJSON", "WiberJetStream", "WiberJetStreamService", "WiberLog",
                "WiberManagementAPI", "WiberMeta", "WiberMonitoring", "WiberNIO", "WiberNode",
                "WiberNodeClient", "WiberOperations", "WiberPeerProtocol", "WiberRemote",
                "WiberSeries", "WiberSettings", "WiberShardContext", "WiberSubject", "WiberTime",
                "WiberNATSProtocol", "WiberSQS",
                "Crypto", "HTTPTypes", "Hummingbird", "HummingbirdCore", "Logging", "NIOCore",
                "NIOPosix", "NIOSSL", "NIOTLS",
            ]
        ),
        library(
            "WiberRemote",
            [
                "WiberAuth", "WiberBase", "WiberClient", "WiberConfig", "WiberJetStream",
                "WiberPeerProtocol", "WiberShardContext", "Logging",
            ]
        ),
        library(
            "WiberMigration",
            [
                "WiberAdminClient", "WiberBackup", "WiberBase", "WiberClient", "WiberConfig",
                "WiberConsumer", "WiberJSON", "WiberJetStream", "WiberNodeClient", "WiberRemote",
                "WiberSnapshot", "WiberSubject", "WiberTopic",
            ]
        ),
        library(
            "WiberStandby",
            [
                "WiberAdminClient", "WiberBase", "WiberJetStream", "WiberManagementAPI",
                "WiberNodeClient", "WiberPeerProtocol", "WiberTerminal",
            ]
        ),
        library(
            "WiberServer",
            [
                "CWiber", "WiberAdminClient", "WiberArchiveStore", "WiberAuth", "WiberBackup",
                "WiberBase",
                "WiberConfig", "WiberCredentials", "WiberDedup", "WiberIndexFiles",
                "WiberMonitoring", "WiberHTTP",
                "WiberIdentity", "WiberJSON",
                "WiberLog", "WiberNIO", "WiberNode", "WiberNodeClient", "WiberRemote",
                "WiberSeries", "WiberShardContext",
                "WiberSubject", "Hummingbird", "Logging", "UnixSignals",
            ]
        ),
        library(
            "WiberEmbedded",
            [
                "WiberAuth", "WiberBase", "WiberClient", "WiberConfig", "WiberJetStream",
                "WiberLog", "WiberNIO", "WiberServer", "WiberShardContext", "Logging",
            ],
            settings: settings + [staysOnActor]
        ),
        tests(
            "WiberCredentialsTests",
            [
                "WiberAuth", "WiberBase", "WiberClient", "WiberCredentials", "WiberMeta",
                "WiberNATSProtocol", "Crypto", "NIOCore", "NIOEmbedded", "NIOSSL", "SwiftASN1",
                "X509",
            ]
        ),
        tests(
            "WiberNIOTests",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberCredentials", "WiberDedup",
                "WiberIndexFiles",
                "WiberLog", "WiberNIO",
                "WiberNode", "WiberPeerProtocol", "WiberShardContext", "WiberTopic", "NIOCore",
                "NIOPosix", "WiberAppProtocol", "WiberSQS",
            ]
        ),
        tests(
            "WiberConfigTests",
            [
                "TestPages", "WiberAuth", "WiberBase", "WiberConfig", "WiberNode",
                "WiberPeerProtocol", "WiberSettings", "WiberShardContext", "WiberSubject",
                "WiberTime",
            ]
        ),
        tests(
            "WiberArchiveStoreTests",
            [
                "TestSetup",
                "WiberArchiveStore", "WiberBackup", "WiberBase", "WiberConfig", "NIOCore",
                "NIOHTTP1", "NIOPosix",
            ]
        ),
        tests(
            "WiberAdminClientTests",
            [
                "WiberAdminClient", "WiberBackup", "WiberBase", "WiberBench", "WiberClient",
                "WiberConfig", "WiberConsumer", "WiberJetStream", "WiberManagementAPI",
                "WiberNodeClient", "WiberOperations", "WiberTopic",
            ]
        ),
        tests(
            "WiberHTTPTests",
            [
                "WiberAuth", "WiberBase", "WiberClientProtocols", "WiberConfig", "WiberHTTP",
                "WiberJSON",
                "WiberJetStream", "WiberManagementAPI", "WiberMeta", "WiberMonitoring", "WiberNode",
                "WiberNodeClient", "WiberOperations", "WiberPeerProtocol", "WiberShardContext",
                "WiberNIO", "WiberTime", "Hummingbird", "NIOCore", "NIOEmbedded",
            ]
        ),
        tests(
            "WiberManagementAPITests",
            [
                "TestPages", "WiberAuth", "WiberBase", "WiberJSON", "WiberJetStream",
                "WiberManagementAPI",
            ]
        ),
        tests("WiberTerminalTests", ["WiberTerminal"]),
        tests("WiberSeriesTests", ["WiberBase", "WiberSeries"]),
        tests(
            "WiberServerTests",
            [
                "WiberAuth", "WiberBase", "WiberConfig", "WiberCredentials", "WiberHTTP",
                "WiberNIO",
                "WiberNode", "WiberNodeClient", "WiberServer", "WiberShardContext", "Logging",
            ]
        ),
        tests(
            "WiberRemoteTests",
            [
                "WiberBase", "WiberConfig", "WiberPeerProtocol", "WiberRemote",
                "WiberShardContext", "Logging",
            ]
        ),
        tests(
            "WiberEmbeddedTests",
            [
                "WiberClient", "WiberEmbedded", "AsyncHTTPClient", "Logging", "NIOCore", "NIOHTTP1",
                "NIOPosix", "ServiceLifecycle",
            ]
        ),
    ]
)

targets += folder(
    "Simulator",
    [
        pure("WiberRaftReference", ["WiberBase", "WiberRaft"]),
        pure(
            "WiberSim",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberClientProtocols", "WiberConsumer",
                "WiberDedup", "WiberIndexFiles", "WiberJSON", "WiberJetStream", "WiberLog",
                "WiberMeta", "WiberNode", "WiberPeerProtocol", "WiberRaft", "WiberRaftReference",
                "WiberReplica", "WiberSQS", "WiberSettings", "WiberShardContext", "WiberSubject",
                "WiberTime", "WiberTopic",
            ]
        ),
        pure(
            "WiberGuides",
            [
                "WiberBase", "WiberClientProtocols", "WiberConsumer", "WiberJSON", "WiberLog",
                "WiberNode", "WiberPeerProtocol", "WiberRaft", "WiberReplica", "WiberShardContext",
                "WiberSim", "WiberTime",
            ]
        ),
        pure("WiberModelCheck", ["WiberBase", "WiberRaft", "WiberRaftReference"]),
        library(
            "WiberFuzz",
            [
                "WiberAuth", "WiberBackup", "WiberBase", "WiberClientProtocols", "WiberConfig",
                "WiberConsumer", "WiberDedup", "WiberIndexFiles", "WiberJSON", "WiberJetStream",
                "WiberLog",
                "WiberAppProtocol", "WiberMQTT", "WiberSQS", "WiberSettings",
                "WiberNATSProtocol", "WiberNode", "WiberPeerProtocol", "WiberReplica",
                "WiberShardContext", "WiberSim", "WiberSnapshot",
                "WiberSubject", "WiberTopic",
            ]
        ),
        library(
            "WiberSimCommand",
            ["WiberBase", "WiberProcess", "WiberSim", "WiberTerminal", "ArgumentParser"]
        ),
        executable("simulate", ["WiberSimCommand", "ArgumentParser"]),
        executable("explore", ["WiberModelCheck", "ArgumentParser"]),
        executable("mutants", ["WiberBase", "WiberModelCheck", "WiberProcess", "WiberSim"]),
        tests(
            "WiberSimTests",
            [
                "WiberAuth", "WiberBase", "WiberConsumer", "WiberJetStream", "WiberLog",
                "WiberShardContext", "WiberSim",
            ],
            exclude: ["World/golden-traces.txt"]
        ),
        tests("WiberGuidesTests", ["WiberGuides"]),
        tests(
            "WiberModelCheckTests",
            ["WiberBase", "WiberModelCheck", "WiberRaft", "WiberRaftReference", "WiberSim"]
        ),
        tests(
            "WiberFuzzTests",
            ["TestDisk", "WiberBase", "WiberFuzz", "WiberPeerProtocol"],
            exclude: ["Corpus"]
        ),
    ]
)

// This target gets its `main` from libFuzzer, so only `./dev fuzz` can build it.
if Context.environment["WIBER_FUZZ"] != nil {
    targets += folder(
        "Simulator",
        [
            executable(
                "Fuzzer",
                ["WiberFuzz"],
                adding: [.unsafeFlags(["-parse-as-library"])]
            )
        ]
    )
}

targets += folder(
    "Command",
    [
        .target(name: "CSignals", cSettings: [.unsafeFlags(["-std=c17", "-Wall", "-Werror"])]),
        .target(name: "CConsole", cSettings: [.unsafeFlags(["-std=c23", "-Wall", "-Werror"])]),
        library(
            "WiberConsole",
            [
                "CConsole", "WiberBase", "WiberConfig", "WiberGuides", "WiberHTTP", "WiberJSON",
                "WiberManagementAPI", "WiberProcess", "WiberSim", "HTTPTypes", "Hummingbird",
                "NIOCore",
            ]
        ),
        library(
            "WiberBench",
            [
                "WiberAdminClient", "WiberBase", "WiberClient", "WiberJetStream",
                "WiberManagementAPI", "WiberNATSProtocol", "WiberNodeClient", "Histogram",
            ]
        ),
        library(
            "WiberCLI",
            [
                "CSignals",
                "CWiber", "WiberAdminClient", "WiberArchiveStore", "WiberAuth", "WiberBackup",
                "WiberBase", "WiberBench", "WiberClient", "WiberClientProtocols", "WiberConfig",
                "WiberConsole", "WiberConsumer", "WiberCredentials", "WiberHTTP", "WiberJSON",
                "WiberIndexFiles",
                "WiberJetStream", "WiberLog", "WiberManagementAPI", "WiberMeta", "WiberMigration",
                "WiberNIO", "WiberNode", "WiberNodeClient", "WiberSQS", "WiberOperations",
                "WiberPeerProtocol",
                "WiberProcess", "WiberRemote", "WiberServer", "WiberSettings", "WiberShardContext",
                "WiberSimCommand", "WiberStandby", "WiberTerminal", "WiberTime", "ArgumentParser",
                "AsyncHTTPClient", "Crypto", "HTTPTypes", "Hummingbird", "Logging", "NIOCore",
                "NIOHTTP1", "NIOPosix", "NIOSSL", "SwiftCSV", "UnixSignals",
            ]
        ),
        executable(
            "wiber",
            ["WiberCLI"],
            // Keeps libz.so.1 out of the required libraries, since zlib is linked statically.
            linking: [.unsafeFlags(["-L", Context.packageDirectory + "/packaging/stubs"])]
        ),
        tests(
            "WiberCLITests",
            [
                "WiberAdminClient", "WiberAuth", "WiberBase", "WiberCLI", "WiberClientProtocols",
                "WiberConfig",
                "WiberConsumer", "WiberJSON", "WiberJetStream", "WiberManagementAPI", "WiberMeta",
                "WiberNode", "WiberNodeClient", "WiberPeerProtocol", "WiberProcess",
                "WiberSettings", "WiberShardContext", "WiberStandby", "ArgumentParser",
            ]
        ),
    ]
)

targets += [
    // An in-memory disk and the recorded encodings, which several test targets share.
    .target(
        name: "TestDisk",
        dependencies: ["WiberBase", "WiberLog"],
        path: "Tests/TestDisk",
        swiftSettings: settings + [optimizedInDebug]
    ),
    // Compares the files that tests generate, and rewrites them on request.
    .target(name: "TestPages", path: "Tests/TestPages", swiftSettings: settings),
    // These make a plain `swift test` work.
    .target(name: "CTestSetup", path: "Tests/CTestSetup"),
    .target(
        name: "TestSetup",
        dependencies: ["CTestSetup"],
        path: "Tests/TestSetup",
        swiftSettings: settings
    ),
    // Each example is a package of its own, whose build would compile all libraries again.
    .executableTarget(
        name: "worker",
        dependencies: ["WiberClient"],
        path: "examples/swift-worker/Sources/worker"
    ),
    .executableTarget(
        name: "mailer",
        dependencies: ["WiberClient"],
        path: "examples/jobs/Sources/mailer"
    ),
    // These tests scan every source file, which takes minutes without optimization.
    .testTarget(
        name: "TidyTests",
        dependencies: ["TestPages"],
        swiftSettings: settings + [.unsafeFlags(["-O"])]
    ),
    tests("EndToEndTests", ["TestPages", "TestSetup", "WiberNATSProtocol", "Crypto"]),
]

let package = Package(
    name: "wiber",
    products: [
        .executable(name: "wiber", targets: ["wiber"]),
        .library(name: "WiberClient", targets: ["WiberClient"]),
        .library(name: "WiberEmbedded", targets: ["WiberEmbedded"]),
    ],
    traits: [
        .default(enabledTraits: ["Server"]),
        .trait(name: "Server", description: "The libraries of the binary and of WiberEmbedded."),
        .trait(name: "Mutants", description: "Deliberate bugs, one at a time, for ./dev mutants."),
        .trait(
            name: "Testable",
            description: "An optimized build that tests can import.",
            enabledTraits: ["Server"]
        ),
    ],
    dependencies: [
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.0"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.0"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.0"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.5.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.0"),
        .package(
            url: "https://github.com/hummingbird-project/hummingbird",
            from: "2.28.0",
            traits: []
        ),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.0"),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/swiftcsv/SwiftCSV", from: "0.10.0"),
        .package(url: "https://github.com/vapor/jwt-kit", from: "5.7.0"),
    ],
    targets: targets.filter { !$0.isTest || selectedTests?.contains($0.name) ?? true }
)

if isCoreOnly {
    /// The targets that need another package, directly or through other targets.
    var outer: Set<String> = []
    func isOuter(_ dependency: Target.Dependency) -> Bool {
        switch dependency {
        case .targetItem(let name, _), .byNameItem(let name, _): outer.contains(name)
        default: true
        }
    }
    while let index = package.targets.firstIndex(where: { $0.dependencies.contains(where: isOuter) }
    ) {
        outer.insert(package.targets.remove(at: index).name)
    }
    package.products = []
    package.dependencies = []
}
