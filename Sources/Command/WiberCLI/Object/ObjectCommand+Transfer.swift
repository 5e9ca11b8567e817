import ArgumentParser
import WiberAdminClient
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension ObjectCommand {
    struct Put: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "put",
            abstract: "Store a file as an object.",
            discussion: """
                Readers see the object once all of it is stored. If the upload fails or you press \
                Ctrl-C, its chunks are deleted, and an existing object with the same name stays.

                Examples:
                  wiber object put files report.pdf
                  wiber object put files report.pdf --name reports/2030-01.pdf --yes
                  tar -cz src | wiber object put files --name src.tar.gz
                """
        )
        @OptionGroup var bucket: BucketName
        @Argument(help: "The file, or - for standard input.") var file = "-"
        @Option(help: "The object's name. (default: the file's path)") var name: String?
        @Option(help: "A description of the object.") var description: String?
        @Option(
            name: [.customShort("H"), .long],
            help: "A header, as Key:Value. Can be repeated.",
            transform: Self.header
        )
        var header: [Headers.Field] = []
        @Option(
            help: ArgumentHelp("The size of each chunk. (default: 128KiB)", valueName: "size"),
            transform: BucketOptions.size
        )
        var chunkSize: UInt64?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard file != "-" || name != nil else {
                throw ValidationError("Pass a file, or --name to store standard input.")
            }
            guard (1...64 << 20).contains(chunkSize ?? 1) else {
                throw ValidationError("Use a --chunk-size from 1 byte to 64MiB.")
            }
        }

        func run() async throws {
            let name = name ?? file
            var options = ObjectStore.PutOptions(description: description)
            for field in header { options.headers.add(field.name, field.value) }
            if let chunkSize { options.chunkSize = Int(chunkSize) }
            try await client.withObjects(of: bucket.name) { store in
                let input = try ObjectInput(file)
                if let old = try await store.info(name) {
                    let what = "\(Terminal.safe(old.name)) (\(Units.bytes(old.size)))"
                    try confirmation.require(to: "replace object \(what)", output: client.output)
                }
                Interruption.catchSignals()
                defer { input.hideProgress() }
                let info = try await store.put(name, from: input, options: options)
                input.hideProgress()
                client.report(
                    "Stored object \(name) (\(Units.bytes(info.size))).",
                    TransferOutput(name: name, size: info.size, digest: info.digest)
                )
            }
        }

        private static func header(_ text: String) throws -> Headers.Field {
            guard let field = Headers.Field(parsing: text) else {
                throw ValidationError("Use Key:Value.")
            }
            return field
        }
    }

    struct Get: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "get",
            abstract: "Write an object to a file, and verify its digest.",
            discussion: """
                The file gets its name only after it is complete and verified. Standard output \
                receives the bytes before they are verified, so check the exit status.

                Examples:
                  wiber object get files report.pdf
                  wiber object get files reports/2030-01.pdf -O january.pdf
                  wiber object get files src.tar.gz -O - | tar -xz
                """
        )
        @OptionGroup var bucket: BucketName
        @Argument(help: "The object.") var object: String
        @Option(
            name: [.customShort("O"), .long],
            help: ArgumentHelp(
                "A file, a directory, or - for standard output. (default: the current directory)",
                valueName: "path"
            )
        )
        var to: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.withObjects(of: bucket.name, download)
        }

        private func download(from store: ObjectStore) async throws {
            let contents = try await store.requireContents(object)
            let info = contents.info
            let output = try ObjectOutput(to ?? ".", object: object)
            if output.replacesFile {
                let action = "overwrite the file \(Terminal.safe(output.path))"
                try confirmation.require(to: action, output: client.output)
            }
            var progress = ProgressBar(bytes: Int(clamping: info.size))
            var received = 0
            // Only a temporary file needs to be cleaned up.
            if output.isFile { Interruption.catchSignals() }
            try await output.write { write in
                defer { progress.finish() }
                for try await chunk in contents {
                    try Interruption.check()
                    try write(chunk)
                    received += chunk.count
                    progress.show(received)
                }
            }
            guard to != "-" else { return }
            client.report(
                "Wrote \(output.path) (\(Units.bytes(info.size))). The digest is correct.",
                TransferOutput(
                    name: object,
                    size: info.size,
                    digest: info.digest,
                    path: output.path
                )
            )
        }
    }
}

private struct TransferOutput: Document {
    let name: String
    let size: UInt64
    let digest: String
    var path: String?
}
