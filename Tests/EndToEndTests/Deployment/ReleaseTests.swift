import Foundation
import Testing

extension EndToEnd {
    @Suite("The release workflow and its script")
    struct ReleaseTests {
        private static let script = Settings.projectRoot.appending(path: "scripts/release").path

        private func run(
            _ words: String...,
            in folder: URL = Settings.projectRoot
        ) throws
            -> Command
        {
            try Command.run(words, folder: folder, within: .seconds(120))
        }

        private func withFolder(_ body: (URL) throws -> Void) throws {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            try body(folder)
        }

        @Test func `actionlint and shellcheck accept the workflows and the script`() throws {
            // actionlint skips the workflow's commands if shellcheck is missing, but this fails.
            let script = try run("/usr/bin/shellcheck", Self.script)
            #expect(script.isSuccess, "\(script.output)\(script.errors)")
            let linter = Settings.projectRoot.appending(
                path: ".build/clients/programs/bin/actionlint"
            )
            let workflow = try run(
                linter.path,
                ".github/workflows/release.yml",
                ".github/workflows/check.yml"
            )
            #expect(workflow.isSuccess, "\(workflow.output)\(workflow.errors)")
        }

        @Test func `the binary, the chart, the Compose file and the changelog have one version`()
            throws
        {
            let stated = try run(Self.script, "version")
            #expect(stated.isSuccess, "\(stated.errors)")
            #expect(try stated.output == Command.wiber(["--version"]).output)
        }

        @Test func `a tag with another version is refused, and the files are named`() throws {
            let command = try run(Self.script, "version", "v0.0.1")
            #expect(!command.isSuccess)
            for place in ["Version.swift", "Chart.yaml", "compose.yaml", "CHANGELOG.md", "v0.0.1"] {
                #expect(command.errors.contains(place), "\(command.errors)")
            }
        }

        @Test func `the notes are one section of the changelog, with absolute links`() throws {
            let notes = try run(Self.script, "notes", "https://example.com/wiber")
            #expect(notes.isSuccess, "\(notes.errors)")
            #expect(notes.output.contains("\n### ") && !notes.output.contains("\n## "))
            #expect(notes.output.contains("](https://example.com/wiber/docs/"))
            #expect(!notes.output.contains("](docs/"))
        }

        @Test func `artifacts get one list of checksums, and a damaged one is refused`() throws {
            try withFolder { folder in
                let build = """
                    for machine in amd64 arm64; do (
                        mkdir $machine && cd $machine && echo $machine | tee $machine.deb >chart.tgz
                        sha256sum $machine.deb chart.tgz >SHA256SUMS
                    ) done
                    """
                try #require(try run("/bin/bash", "-ec", build, in: folder).isSuccess)
                let merge = try run(Self.script, "collect", "all", "amd64", "arm64", in: folder)
                try #require(merge.isSuccess, "\(merge.errors)")
                let all = folder.appending(path: "all")
                let check = try run(
                    "/usr/bin/env",
                    "LC_ALL=C",
                    "sha256sum",
                    "-c",
                    "SHA256SUMS",
                    in: all
                )
                #expect(check.output == "amd64.deb: OK\narm64.deb: OK\nchart.tgz: OK\n")

                try Data("damaged".utf8).write(to: folder.appending(path: "arm64/arm64.deb"))
                let again = try run(Self.script, "collect", "again", "amd64", "arm64", in: folder)
                #expect(!again.isSuccess && again.output.contains("arm64.deb"))
            }
        }
    }
}
