import ArgumentParser
import WiberBench
import WiberNodeClient

/// The benchmarks of a key-value bucket.
extension BenchCommand {
    struct KeyValue: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "kv",
            abstract: "Write and read the keys of a key-value bucket.",
            discussion: """
                Examples:
                  wiber bench kv put --keys 100000 --replicas 3
                  wiber bench kv get --keys 100000
                """,
            subcommands: [PutKeys.self, GetKeys.self]
        )
    }

    struct KeyOptions: ParsableArguments {
        @Option(help: "The bucket.") var bucket = "bench"
        @Option(help: "Number of keys.") var keys = 100_000
        @Option(name: [.customLong("messages"), .customLong("msgs")], help: "Number of requests.")
        var messages = 100_000
        @Option(help: "Maximum number of unanswered requests per client.") var window = 64
        @Option(help: "Number of connections.") var clients = 1
        @OptionGroup var client: BenchClientOptions

        var keyLoad: KeyValueLoad { KeyValueLoad(bucket: bucket, keys: keys, window: window) }

        func load(_ servers: Servers, size: Int) -> BenchLoad {
            BenchLoad(
                servers: servers,
                subject: "",
                messages: messages,
                size: size,
                clients: clients
            )
        }

        func validate() throws {
            guard !bucket.isEmpty,
                bucket.allSatisfy({
                    $0.isASCII && ($0.isLetter || $0.isNumber || "_-".contains($0))
                })
            else {
                throw ValidationError("Invalid bucket '\(bucket)': use letters, digits, _ or -.")
            }
            guard (1...1_000_000_000).contains(keys), (1...1_000_000_000).contains(messages) else {
                throw ValidationError("--keys and --messages must be from 1 to 1000000000.")
            }
            guard (1...10_000).contains(window), (1...1_000).contains(clients) else {
                throw ValidationError(
                    "--window must be from 1 to 10000, and --clients from 1 to 1000."
                )
            }
        }
    }

    struct PutKeys: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "put",
            abstract: "Write the keys of a bucket in turn.",
            discussion: """
                The bucket is created if it does not exist, and is kept.

                Examples:
                  wiber bench kv put --keys 100000 --messages 500000 --replicas 3
                """
        )
        @OptionGroup var options: KeyOptions
        @Option(help: "Size of each value, in bytes.") var size = 128
        @Option(help: "Number of replicas of a new bucket.") var replicas = 1

        func validate() throws {
            guard (0...1 << 20).contains(size), (1...5).contains(replicas) else {
                throw ValidationError(
                    "--size must be from 0 to 1048576, and --replicas from 1 to 5."
                )
            }
        }

        func run() throws {
            try options.client.measure("written", goal: options.messages) {
                try Bench.putKeys(
                    options.load($0, size: size),
                    options.keyLoad,
                    replicas: replicas,
                    progress: $1
                )
            }
        }
    }

    struct GetKeys: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Read random keys of a bucket by direct get.",
            discussion: """
                All keys must exist. Write them with `wiber bench kv put`.

                Examples:
                  wiber bench kv get --keys 100000 --messages 500000
                """
        )
        @OptionGroup var options: KeyOptions

        func run() throws {
            try options.client.measure("read", goal: options.messages) {
                try Bench.getKeys(options.load($0, size: 0), options.keyLoad, progress: $1)
            }
        }
    }
}
