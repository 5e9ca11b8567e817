import Foundation
import Testing

extension EndToEnd {
    @Suite("The scripts behind ./dev")
    struct DevScriptTests {
        /// A user without root, whose sudo needs a password, and a package that is missing.
        private static let install = """
            . scripts/packages.sh
            is_root() { false; }
            sudo() { [ "$1" != -n ] && echo "sudo $*"; }
            install_missing $'/usr/bin/absent-program|absent\\n/elsewhere/bin/bash|bash'
            """

        private func run(_ script: String, onTerminal: Bool = false) throws -> Command {
            let terminal = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)"
            let launcher = onTerminal ? ["python3", "-c", terminal] : []
            return try Command.run(
                launcher + ["bash", "-euc", script],
                folder: Settings.projectRoot
            )
        }

        @Test func `on a terminal, sudo asks for the password`() throws {
            let command = try run(Self.install, onTerminal: true)
            #expect(command.isSuccess)
            #expect(command.output.contains("sudo -v"))
            #expect(command.output.contains("--no-install-recommends absent"))
        }

        @Test func `without a terminal, the error has the command to run`() throws {
            let command = try run(Self.install)
            #expect(!command.isSuccess)
            #expect(command.errors.contains("sudo apt-get install"))
        }

        @Test func `outside Debian, the error names only what is missing`() throws {
            let command = try run(Self.install.replacing("is_root", with: "is_debian"))
            #expect(!command.isSuccess)
            #expect(command.errors.contains("absent-program (on Debian: absent)"))
            #expect(!command.errors.contains("bash"))
        }

        @Test func `a suite without its programs says why it is skipped, and fails the check`()
            throws
        {
            let tests = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().path
            let command = try run(
                "env -u WIBER_BINARY scripts/run-tests '\(tests)' --partial --name skips --filter EndToEnd/UnprivilegedTests"
            )
            #expect(!command.isSuccess)
            #expect(command.output.contains("skipped a test"))
            #expect(command.output.contains("Run ./dev test NAME"))
        }

        @Test func `a package refuses a library or a compiler that was not tested`() throws {
            let command = try run(
                """
                folder=$(mktemp -d) && trap 'rm -r "$folder"' EXIT
                cp --parents scripts/libraries packaging/libraries.txt "$folder" && cd "$folder"
                ln -s /bin/true swift
                (echo '#!/bin/sh' && echo 'echo Swift version 9.9-dev') >swiftc && chmod +x swiftc
                echo '{"pins":[{"identity":"yams","state":{"version":"99.0.0"}}]}' >Package.resolved
                PATH=$PWD:$PATH scripts/libraries select build
                """
            )
            #expect(!command.isSuccess)
            #expect(command.errors.contains("yams 99.0.0, swiftc 9.9-dev"))
        }

        @Test func `a new checkout gets the earlier times of its unchanged files only`() throws {
            let command = try run(
                """
                script=$PWD/scripts/keep-times
                cd "$(mktemp -d)" && trap 'rm -rf "$PWD"' EXIT
                git init --quiet && echo a | tee same changed >/dev/null && git add .
                touch --date @1000 same changed && "$script"
                echo b >changed
                touch --date @2000 same changed && "$script"
                stat --format '%n %Y' same changed
                """
            )
            #expect(command.output.hasSuffix("same 1000\nchanged 2000\n"), "\(command)")
        }

        @Test func `a soak goes on after a failure, and names the parts that did not run`() throws {
            let command = try run(
                """
                . scripts/soak.sh
                step() { true; }
                is_root() { false; }
                soak_models() { false; true; }
                soak_seeds() { $is_short; }
                run_soak models systemd seeds --short
                """
            )
            #expect(!command.isSuccess)
            let summary = command.output.split(separator: " ").joined(separator: " ")
            #expect(summary.contains("models FAILED") && summary.contains("seeds passed"))
            #expect(summary.contains("systemd DID NOT RUN: needs root"))
            #expect(summary.contains("fixtures did not run"))
        }
    }
}
