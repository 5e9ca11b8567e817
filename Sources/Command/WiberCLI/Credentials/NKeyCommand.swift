import ArgumentParser
import Foundation
import Glibc
import WiberAuth
import WiberBase
import WiberCredentials
import WiberTerminal

/// The command `wiber nkey`.
struct NKeyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nkey",
        abstract: "Create NKeys, with which clients log in without sending a secret.",
        subcommands: [Generate.self, Show.self]
    )

    struct Generate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "generate",
            abstract: "Write a new seed to a file, and print its public key.",
            discussion: """
                Give the file to the client, and put the public key into a user's `nkey` under \
                `authorization`. Only you can read the file. An existing file is never replaced.

                Examples:
                  wiber nkey generate worker.nk
                """,
            aliases: ["gen"]
        )
        @Argument(help: "The seed file to create.") var file: String

        func run() throws {
            let descriptor = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else {
                let reason = String(cString: strerror(errno))
                throw OutputFormat.text.failure(
                    .file,
                    "Cannot create \(file): \(reason). Use a new path."
                )
            }
            defer { close(descriptor) }
            let pair = NKeyPair()
            let line = pair.seed.revealed.text + "\n"
            guard write(descriptor, line, line.count) == line.count, fsync(descriptor) == 0 else {
                unlink(file)
                throw OutputFormat.text.failure(
                    .file,
                    "Cannot write \(file). Check the disk's space."
                )
            }
            Terminal.say(pair.publicKey)
        }
    }

    struct Show: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "show",
            abstract: "Print the public key of a seed file.",
            discussion: """
                Examples:
                  wiber nkey show worker.nk
                """
        )
        @Argument(help: "The seed file.") var file: String

        func run() throws {
            // The errors omit the path, in case the seed itself was passed.
            guard let handle = FileHandle(forReadingAtPath: file) else {
                throw OutputFormat.text.failure(
                    .file,
                    "Cannot open the seed file. Check its path and its permissions."
                )
            }
            let text = String(decoding: try handle.read(upToCount: 65_536) ?? Data(), as: UTF8.self)
            let words = text.split(whereSeparator: \.isWhitespace)
            guard let pair = words.compactMap({ NKeyPair(seed: Secret(String($0))) }).first else {
                throw OutputFormat.text.failure(
                    .badArguments,
                    "The file has no valid user seed. Create one with `wiber nkey generate`."
                )
            }
            Terminal.say(pair.publicKey)
        }
    }
}
