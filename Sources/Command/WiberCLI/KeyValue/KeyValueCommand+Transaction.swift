import ArgumentParser
import WiberClient
import WiberManagementAPI
import WiberTerminal

extension KeyValueCommand {
    struct Transaction: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "txn",
            abstract: "Write several keys together, or none of them.",
            discussion: """
                If one condition does not hold, no key changes. Each key may appear once. The \
                first transaction turns on atomic batches for the bucket's topic.

                Examples:
                  wiber kv txn config --put theme=dark --put font=serif
                  wiber kv txn accounts --update alice@3=70 --update bob@4=130
                  wiber kv txn users --create ada=admin --del invite.ada@7
                """,
            aliases: ["transaction"]
        )
        private struct Output: Document {
            let revisions: [String: UInt64]
        }

        @OptionGroup var bucket: BucketName
        @Option(help: ArgumentHelp("Set a key. Can be repeated.", valueName: "key=value"))
        var put: [String] = []
        @Option(help: ArgumentHelp("Set a key that must not exist.", valueName: "key=value"))
        var create: [String] = []
        @Option(
            help: ArgumentHelp(
                "Set a key that must have this revision.",
                valueName: "key@revision=value"
            )
        )
        var update: [String] = []
        @Option(
            help: ArgumentHelp(
                "Delete a key. With a revision, the key must have it.",
                valueName: "key[@revision]"
            )
        )
        var del: [String] = []
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard try !transaction().keys.isEmpty else {
                throw ValidationError("Pass at least one of --put, --create, --update and --del.")
            }
        }

        func run() async throws {
            let transaction = try transaction()
            try await client.withKeys(of: bucket.name) { store in
                let revisions = try await store.commit(transaction)
                guard client.output == .text else {
                    return Terminal.printJSON(Output(revisions: revisions))
                }
                let deleted = try del.map { try Self.revised($0).0 }
                for (key, revision) in revisions.sorted(by: { $0.value < $1.value }) {
                    let verb = deleted.contains(key) ? "Deleted" : "Stored"
                    Terminal.say("\(verb) key \(key) with revision \(revision).")
                }
            }
        }

        private func transaction() throws -> KeyValueTransaction {
            var transaction = KeyValueTransaction()
            for (key, value) in try put.map(Self.assignment) { transaction.put(key, value) }
            for (key, value) in try create.map(Self.assignment) { transaction.create(key, value) }
            for (name, value) in try update.map(Self.assignment) {
                guard case (let key, let revision?) = try Self.revised(name) else {
                    throw ValidationError("--update needs a revision, as in theme@3=dark.")
                }
                transaction.update(key, value, revision: revision)
            }
            for (key, revision) in try del.map(Self.revised) {
                transaction.delete(key, revision: revision)
            }
            return transaction
        }

        /// Splits at the first `=`.
        private static func assignment(_ text: String) throws -> (String, Payload) {
            let parts = text.utf8.split(
                separator: UInt8(ascii: "="),
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            guard parts.count == 2 else {
                throw ValidationError("'\(text)' has no value. Put `=` between key and value.")
            }
            return (String(decoding: parts[0], as: UTF8.self), Payload(Array(parts[1])))
        }

        private static func revised(_ text: String) throws -> (String, UInt64?) {
            guard let mark = text.firstIndex(of: "@") else { return (text, nil) }
            guard let revision = UInt64(text[mark...].dropFirst()) else {
                throw ValidationError("Invalid revision in '\(text)': use a whole number.")
            }
            return (String(text[..<mark]), revision)
        }
    }
}
