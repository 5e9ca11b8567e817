import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("The start-up log")
    struct StartUpLogTests {
        @Test func `the first line gives the version, the configuration and the data directory`()
            throws
        {
            let cluster = try Cluster(nodes: 1)
            let errors = cluster.folder.appending(path: "serve.err")
            // A relative data directory must be logged as an absolute path.
            let process = try ChildProcess(
                [
                    try Settings.binary(), "serve", "--config", cluster.configuration.path,
                    "--data", "relative",
                ],
                folder: cluster.folder,
                output: cluster.folder.appending(path: "serve.out"),
                errors: errors
            )
            try eventually("the node is ready") {
                try String(contentsOf: errors, encoding: .utf8).contains("Server is ready")
            }
            try process.end(SIGTERM)

            let version = try Command.wiber(["--version"]).output
            let number = version.trimmingCharacters(in: .whitespacesAndNewlines)
            let file = cluster.configuration.resolvingSymlinksInPath().path
            let data = cluster.folder.resolvingSymlinksInPath().appending(path: "relative/n1").path
            let expected = " info starting wiber config=\(file) data_dir=\(data) version=\(number)"
            let console = cluster.folder.appending(path: "relative/n1/logs/console.log")
            for log in [errors, console] {
                let text = try String(contentsOf: log, encoding: .utf8)
                let first = try #require(text.split(separator: "\n").first)
                #expect(first.hasSuffix(expected), "\(text)")
                // The warning about a one-node cluster follows the first line.
                #expect(text.contains("cannot tolerate a node failure"), "\(text)")
            }
        }
    }
}
