import ArgumentParser
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension KeyValueCommand {
    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the buckets, or the keys of one bucket.",
            discussion: """
                In a pattern, * stands for one part between dots, and a final > for the rest.

                Examples:
                  wiber kv ls
                  wiber kv ls config
                  wiber kv ls config 'users.*.theme' --names
                """,
            aliases: ["list", "keys"]
        )
        @Argument(help: "The bucket. (default: list the buckets)", transform: BucketOptions.name)
        var bucket: String?
        @Argument(help: "The keys to list.") var pattern = ">"
        @Flag(help: "Print only the names, one on each line.") var names = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            guard let bucket else {
                return try await BucketActions(kind: .keyValue, client: client).list(
                    namesOnly: names
                )
            }
            try await client.withKeys(of: bucket) { store in
                if names {
                    return Listing.print(
                        names: try await store.keys(matching: pattern),
                        as: client.output
                    )
                }
                let entries = try await store.entries(matching: pattern, includesValues: false)
                let rows = entries.map {
                    [$0.key, "\($0.revision)", Listing.time($0.time), Units.bytes($0.size)]
                }
                Listing(
                    columns: [.text, .number, .label, .number],
                    heading: ["KEY", "REVISION", "WRITTEN", "SIZE"],
                    whenEmpty: pattern == ">"
                        ? "Bucket \(bucket) has no keys. Add one with `\(shell: "wiber kv put \(bucket) KEY VALUE")`."
                        : "No key of bucket \(bucket) matches \(pattern)."
                ).print(rows, json: entries.map(\.report), as: client.output)
            }
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Print a key's value.",
            discussion: """
                The first line of the output has the revision and the time of the write.

                Examples:
                  wiber kv get config theme
                  wiber kv get config theme --revision 3
                  wiber kv get config logo --raw > logo.png
                """
        )
        @OptionGroup var name: KeyName
        @Option(help: "Print this revision instead of the latest.") var revision: UInt64?
        @Flag(help: "Print only the value's bytes, without a final newline.") var raw = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withKeys(of: name.bucket.name) { store in
                let entry = try await store.require(name.key, revision: revision)
                if raw { return MessagePrinter.write(entry.value.bytes) }
                if client.output == .json { return Terminal.printJSON(entry.report) }
                let lines = String(validating: entry.value.bytes, as: UTF8.self)?
                    .split(separator: "\n", omittingEmptySubsequences: false)
                let text = lines?.map { Terminal.safe(String($0)) }.joined(separator: "\n")
                Terminal.say(
                    "\(entry.key), revision \(entry.revision), written \(Listing.time(entry.time))\n"
                        + (text ?? MessageBuffer.oneLine(entry.value.bytes))
                )
            }
        }
    }

    struct History: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "history",
            abstract: "List the revisions of a key.",
            discussion: """
                A bucket keeps as many revisions of each key as its history allows. The table shows \
                the start of each value, and --json all of it.

                Examples:
                  wiber kv history config theme
                """
        )
        private static let shownLength = 200

        @OptionGroup var name: KeyName
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withKeys(of: name.bucket.name) { store in
                let length = client.output == .json ? .max : Self.shownLength
                let entries = try await store.requireHistory(name.key, truncatedTo: length)
                let rows = entries.map { entry in
                    [
                        "\(entry.revision)", Listing.time(entry.time), entry.operation.rawValue,
                        entry.shownValue,
                    ]
                }
                Listing(
                    columns: [.number, .label, .label, .text],
                    heading: ["REVISION", "WRITTEN", "OPERATION", "VALUE"]
                ).print(rows, json: entries.map(\.report), as: client.output)
            }
        }
    }

    struct Watch: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "watch",
            abstract: "Print the latest revision of each key, and then every change.",
            discussion: """
                Each line has the revision, the time, the operation, the key and the value. The \
                watch continues after a failover.

                Examples:
                  wiber kv watch config
                  wiber kv watch config 'users.>' --updates --json
                """
        )
        @OptionGroup var bucket: BucketName
        @Argument(help: "The keys to watch.") var pattern = ">"
        @Flag(help: "Start with all stored revisions.") var history = false
        @Flag(help: "Print only future changes.") var updates = false
        @Option(help: "Exit after this many revisions.", transform: BucketOptions.positive)
        var count: UInt64?
        @OptionGroup var client: ClientOptions

        func validate() throws {
            if history, updates { throw ValidationError("Pass either --history or --updates.") }
        }

        func run() async throws {
            try await client.withKeys(of: bucket.name) { store in
                let start: KeyValueStore.WatchStart =
                    history ? .history : updates ? .updates : .latest
                try await store.watch(pattern, from: start).print(store.bucket, count: count, print)
            }
        }

        private func print(_ entry: KeyValueEntry) {
            guard client.output == .text else { return Terminal.printJSON(entry.report) }
            let words = [
                "\(entry.revision)", Listing.time(entry.time), entry.operation.rawValue,
                Terminal.safe(entry.key), entry.shownValue,
            ]
            Terminal.say(words.filter { !$0.isEmpty }.joined(separator: "  "))
        }
    }
}

extension KeyValueEntry {
    /// The value on one line; empty for a delete marker.
    fileprivate var shownValue: String {
        guard operation == .put else { return "" }
        return MessageBuffer.oneLine(value.bytes) + (value.bytes.count < size ? "…" : "")
    }
}
