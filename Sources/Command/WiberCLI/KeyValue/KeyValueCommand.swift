import ArgumentParser
import WiberClient
import WiberOperations

/// The command `wiber kv`.
struct KeyValueCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kv",
        abstract: "Store, read and watch keys in key-value buckets.",
        discussion: """
            A bucket maps keys to values of up to max_payload. Every write gets a revision, which \
            a later write can name as its condition. These are JetStream buckets, so any NATS \
            client can use them. Any node accepts these commands.

            Examples:
              wiber kv add config --history 5
              wiber kv put config theme dark
              wiber kv get config theme
              wiber kv watch config
            """,
        subcommands: [
            List.self, Info.self, Add.self, Edit.self, Get.self, History.self, Watch.self, Put.self,
            Create.self, Update.self, Transaction.self, Revert.self, Delete.self, Purge.self,
            Compact.self,
        ]
    )

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a bucket.",
            discussion: """
                Repeating the command with the same settings changes nothing.

                Examples:
                  wiber kv add config --history 5 --replicas 3
                  wiber kv add sessions --ttl 30m --max-bucket-size 1GiB
                """,
            aliases: ["new"]
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var options: KeyValueOptions
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .keyValue, client: client).add(
                bucket.name,
                options.settings
            )
        }
    }

    struct Edit: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change a bucket's settings.",
            discussion: """
                Settings that you do not pass keep their values. A lower history or TTL can \
                delete entries, so it needs a confirmation.

                Examples:
                  wiber kv edit config --history 10
                  wiber kv edit sessions --ttl 5m --yes
                """
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var options: KeyValueOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .keyValue, client: client)
                .edit(bucket.name, options.settings, confirmation)
        }
    }

    struct Info: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "info",
            abstract: "Show a bucket's settings and state.",
            discussion: """
                Examples:
                  wiber kv info config
                """,
            aliases: ["status", "view"]
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .keyValue, client: client).describe(bucket.name)
        }
    }
}

/// The two arguments that name a key.
struct KeyName: ParsableArguments {
    @OptionGroup var bucket: BucketName
    @Argument(help: "The key.") var key: String
}

extension ClientOptions {
    /// Connects, and runs a command on a key-value bucket.
    func withKeys(of bucket: String, _ body: (KeyValueStore) async throws -> Void) async throws {
        try await withJetStream(.keyValue) { jetStream in
            let store = try jetStream.keyValueStore(bucket)
            try await store.bucket.withRemedies { try await body(store) }
        }
    }
}
