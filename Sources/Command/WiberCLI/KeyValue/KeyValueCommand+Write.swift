import ArgumentParser
import Glibc
import WiberClient
import WiberManagementAPI
import WiberOperations
import WiberTerminal

extension KeyValueCommand {
    struct Put: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "put",
            abstract: "Set a key's value.",
            discussion: """
                Examples:
                  wiber kv put config theme dark
                  wiber kv put config logo < logo.png
                """
        )
        @OptionGroup var name: KeyName
        @Argument(help: "The value. (default: standard input)") var value: String?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.write(name) {
                try await $0.put(name.key, try KeyValueCommand.payload(value))
            }
        }
    }

    struct Create: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Set a key's value, unless the key exists.",
            discussion: """
                Of several clients that create the same key, exactly one succeeds.

                Examples:
                  wiber kv create config theme dark
                  wiber kv create locks leader host-1 --ttl 10s
                """
        )
        @OptionGroup var name: KeyName
        @Argument(help: "The value. (default: standard input)") var value: String?
        @Option(help: "Delete the value after this time, such as 10s.", transform: seconds)
        var ttl: Duration?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.write(name) { store in
                try await store.create(
                    name.key,
                    try KeyValueCommand.payload(value),
                    timeToLive: ttl
                )
            }
        }
    }

    struct Update: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "update",
            abstract: "Set a key's value, unless the key has changed since a revision.",
            discussion: """
                This is a compare-and-set. `wiber kv get` prints a key's latest revision.

                Examples:
                  wiber kv update config theme light 3
                """
        )
        @OptionGroup var name: KeyName
        @Argument(help: "The value.") var value: String
        @Argument(help: "The key's latest revision.") var revision: UInt64
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.write(name) {
                try await $0.update(name.key, Payload(value), revision: revision)
            }
        }
    }

    struct Revert: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revert",
            abstract: "Set a key to the value of an earlier revision.",
            discussion: """
                The value gets a new revision. `wiber kv history` lists the earlier ones.

                Examples:
                  wiber kv revert config theme 1
                """
        )
        @OptionGroup var name: KeyName
        @Argument(help: "The revision to restore.") var revision: UInt64
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.write(name) { store in
                let old = try await store.require(name.key, revision: revision)
                let action = "set key \(name.key) to the value of revision \(revision)"
                try confirmation.ask(to: action, output: client.output)
                return try await store.put(name.key, old.value)
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Delete a key, or a whole bucket.",
            discussion: """
                A deleted key gets a delete marker as its latest revision. Its earlier revisions \
                stay, as far as the bucket's history allows.

                Examples:
                  wiber kv rm config theme
                  wiber kv rm config --yes
                """,
            aliases: ["delete", "del"]
        )
        @OptionGroup var bucket: BucketName
        @Argument(help: "The key. (default: delete the bucket)") var key: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            guard let key else {
                return try await BucketActions(kind: .keyValue, client: client)
                    .delete(bucket.name, confirmation)
            }
            try await client.withKeys(of: bucket.name) { store in
                _ = try await store.require(key)
                let what = "key \(key) of bucket \(bucket.name)"
                try confirmation.require(to: "delete \(what)", output: client.output)
                let revision = try await store.delete(key)
                client.report("Deleted \(what).", WriteOutput(key: key, revision: revision))
            }
        }
    }

    struct Purge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "purge",
            abstract: "Delete a key and its history.",
            discussion: """
                Only a marker stays, which tells watchers that the key is gone.

                Examples:
                  wiber kv purge config password
                  wiber kv purge config password --ttl 1h --yes
                """
        )
        @OptionGroup var name: KeyName
        @Option(help: "Also delete the marker after this time, such as 1h.", transform: seconds)
        var ttl: Duration?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withKeys(of: name.bucket.name) { store in
                _ = try await store.requireHistory(name.key, truncatedTo: 0)
                let what = "key \(name.key) of bucket \(name.bucket.name) and its history"
                try confirmation.require(to: "permanently delete \(what)", output: client.output)
                let revision = try await store.purge(name.key, markerTimeToLive: ttl)
                client.report("Deleted \(what).", WriteOutput(key: name.key, revision: revision))
            }
        }
    }

    struct Compact: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "compact",
            abstract: "Remove the history and the markers of all deleted keys.",
            discussion: """
                Recent delete markers stay, so that a watcher that is behind still sees them.

                Examples:
                  wiber kv compact config
                  wiber kv compact config --keep-markers none --yes
                """
        )
        @OptionGroup var bucket: BucketName
        @Option(
            help: ArgumentHelp(
                "Keep the markers that are younger. (default: 30m)",
                valueName: "age"
            ),
            transform: BucketOptions.duration
        )
        var keepMarkers: Duration?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withKeys(of: bucket.name) { store in
                let action = "permanently delete the history of all deleted keys of \(store.bucket)"
                try confirmation.require(to: action, output: client.output)
                let count = try await store.compact(
                    keepingMarkersFor: keepMarkers ?? .seconds(1_800)
                )
                let text = "Removed the history of \(Units.count(count, "deleted key"))."
                client.report(text, CompactOutput(deletedKeys: count))
            }
        }
    }

    private static func payload(_ value: String?) throws -> Payload {
        if let value { return Payload(value) }
        if isatty(STDIN_FILENO) == 1 { Terminal.printError("Type the value, then press Ctrl-D.") }
        return Payload(try PayloadFile.read("-"))
    }

    private static func seconds(_ text: String) throws -> Duration {
        let duration = try BucketOptions.duration(text)
        guard duration > .zero, duration.components.attoseconds == 0 else {
            throw ValidationError("Use whole seconds, such as 10s or 1h.")
        }
        return duration
    }
}

private struct WriteOutput: Document {
    let key: String
    let revision: UInt64
}

private struct CompactOutput: Document {
    let deletedKeys: Int
}

extension ClientOptions {
    /// Runs a write that returns its revision, and prints the result.
    fileprivate func write(
        _ name: KeyName,
        _ body: (KeyValueStore) async throws -> UInt64
    ) async throws {
        try await withKeys(of: name.bucket.name) { store in
            let revision = try await body(store)
            let text = "Stored key \(name.key) with revision \(revision)."
            report(text, WriteOutput(key: name.key, revision: revision))
        }
    }
}
