import ArgumentParser
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The command `wiber object`.
struct ObjectCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "object",
        abstract: "Store and fetch files of any size in object buckets.",
        discussion: """
            An object is stored in chunks, with a SHA-256 digest. These are JetStream object \
            stores, so any NATS client can use them. Any node accepts these commands.

            Examples:
              wiber object add files
              wiber object put files report.pdf
              wiber object ls files
              wiber object get files report.pdf -O copy.pdf
            """,
        subcommands: [
            List.self, Info.self, Add.self, Edit.self, Put.self, Get.self, Watch.self, Delete.self,
            Seal.self,
        ],
        aliases: ["obj"]
    )

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a bucket.",
            discussion: """
                Repeating the command with the same settings changes nothing.

                Examples:
                  wiber object add files --replicas 3
                  wiber object add builds --ttl 30d --max-bucket-size 50GiB
                """,
            aliases: ["new"]
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var options: BucketOptions
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .object, client: client).add(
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
                Settings that you do not pass keep their values. A lower TTL can delete objects, \
                so it needs a confirmation.

                Examples:
                  wiber object edit builds --max-bucket-size 100GiB
                """
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var options: BucketOptions
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .object, client: client)
                .edit(bucket.name, options.settings, confirmation)
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Delete an object, or a whole bucket.",
            discussion: """
                Examples:
                  wiber object rm files report.pdf
                  wiber object rm files --yes
                """,
            aliases: ["delete", "del"]
        )
        @OptionGroup var bucket: BucketName
        @Argument(help: "The object. (default: delete the bucket)") var object: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            guard let object else {
                return try await BucketActions(kind: .object, client: client)
                    .delete(bucket.name, confirmation)
            }
            try await client.withObjects(of: bucket.name) { store in
                let size = Units.bytes(try await store.require(object).size)
                let what = "object \(Terminal.safe(object)) (\(size))"
                try confirmation.require(to: "permanently delete \(what)", output: client.output)
                try await store.delete(object)
                client.report("Deleted \(what).")
            }
        }
    }

    struct Seal: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "seal",
            abstract: "Make a bucket read-only for good.",
            discussion: """
                Nobody can add, replace or delete objects afterwards, and none expires. You can \
                still delete the whole bucket.

                Examples:
                  wiber object seal releases --yes
                """
        )
        @OptionGroup var bucket: BucketName
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await BucketActions(kind: .object, client: client).with(bucket.name) { bucket in
                _ = try await bucket.status()
                let action = "make \(bucket) permanently read-only"
                try confirmation.require(to: action, output: client.output)
                client.report("Sealed \(bucket).", try await bucket.seal().report)
            }
        }
    }
}

extension ClientOptions {
    /// Connects, and runs a command on an object bucket.
    func withObjects(of bucket: String, _ body: (ObjectStore) async throws -> Void) async throws {
        try await withJetStream(.object) { jetStream in
            let store = try jetStream.objectStore(bucket)
            try await store.bucket.withRemedies { try await body(store) }
        }
    }
}
