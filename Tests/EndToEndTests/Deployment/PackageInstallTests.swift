import Foundation
import Testing

extension EndToEnd {
    @Suite("Installed packages")
    struct PackageInstallTests {
        /// Runs a script from `wibertests/containers` on an artifact, with a scratch directory.
        private func run(_ name: String, on suffix: String, _ arguments: [String] = []) throws {
            try Tool.requireRoot(for: "tests that install packages")
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let script = Python.script(
                "wibertests.containers.\(name)",
                interpreter: Python.systemInterpreter
            )
            let artifact = try Artifacts.file(suffix).path
            let result = try Command.run(
                script + [artifact, folder.path] + arguments,
                within: .seconds(600)
            )
            #expect(result.isSuccess, "\(result.output.suffix(500))\(result.errors.suffix(4_000))")
        }

        @Test func `dpkg installs, upgrades and purges the package, and keeps the data`() throws {
            try run("debian", on: ".deb")
        }

        @Test func `the image serves, also in place of the official nats image`() throws {
            try run("image", on: ".oci.tar")
        }

        @Test func `the Compose cluster survives a killed node and a restart`() throws {
            let network = try Network(nodes: 3)
            defer { withExtendedLifetime(network) {} }
            let sites = network.sites.map { "\($0.address)=\($0.namespace ?? "")" }
            try run("compose", on: ".oci.tar", [network.sites[0].clients ?? ""] + sites)
        }
    }
}
