import ArgumentParser
import WiberAdminClient

extension ObjectCommand {
    struct Put: ParsableCommand {
        static let configuration = CommandConfiguration(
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
        var header: [NATSHeaderField] = []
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
            guard (1...1 << 20).contains(chunkSize ?? 1) else {
                throw ValidationError("Use a --chunk-size from 1 byte to 1MiB.")
            }
        }

        func run() throws {
            var draft = ObjectStore.Draft(name: name ?? file)
            draft.description = description
            draft.headers = header
            if let chunkSize { draft.chunkSize = Int(chunkSize) }
            try client.withObjects(of: bucket.name) { store in
                let input = try ObjectInput(file)
                if let old = try store.find(draft.name) {
                    let what = "\(Terminal.safe(old.name)) (\(Units.bytes(old.size)))"
                    try confirmation.require(to: "replace object \(what)", output: client.output)
                }
                let (size, digest) = try upload(input, as: draft, to: store)
                client.report(
                    "Stored object \(draft.name) (\(Units.bytes(size))).",
                    ["name": draft.name, "size": size, "digest": digest]
                )
            }
        }

        private func upload(
            _ input: ObjectInput,
            as draft: ObjectStore.Draft,
            to store: ObjectStore
        ) throws -> (size: UInt64, digest: String) {
            var progress = ProgressBar(bytes: input.size)
            defer { progress.finish() }
            var sent = 0
            Interruption.catchSignals()
            return try store.put(draft) {
                let bytes = try input.next()
                // Ctrl-C also ends the writer of a pipe, which looks like the end of the input.
                try Interruption.check()
                sent += bytes?.count ?? 0
                progress.show(sent)
                return bytes
            }
        }

        private static func header(_ text: String) throws -> NATSHeaderField {
            guard let field = NATSHeaderField(text) else { throw ValidationError("Use Key:Value.") }
            return field
        }
    }

    struct Get: ParsableCommand {
        static let configuration = CommandConfiguration(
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

        func run() throws {
            try client.withObjects(of: bucket.name, download)
        }

        private func download(from bucket: ObjectStore) throws {
            let (store, info) = try bucket.resolve(object)
            let output = try ObjectOutput(to ?? ".", object: object)
            if output.replacesFile {
                let action = "overwrite the file \(Terminal.safe(output.path))"
                try confirmation.require(to: action, output: client.output)
            }
            var progress = ProgressBar(bytes: Int(clamping: info.size))
            var received = 0
            // Only a temporary file needs to be cleaned up.
            if output.isFile { Interruption.catchSignals() }
            try output.write { write in
                defer { progress.finish() }
                try store.read(info) { chunk in
                    try Interruption.check()
                    try write(chunk)
                    received += chunk.count
                    progress.show(received)
                }
            }
            guard to != "-" else { return }
            client.report(
                "Wrote \(output.path) (\(Units.bytes(info.size))). The digest is correct.",
                ["name": object, "size": info.size, "digest": info.digest, "path": output.path]
            )
        }
    }
}
