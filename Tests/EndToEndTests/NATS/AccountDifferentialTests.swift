import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Accounts: differential tests against nats-server")
    struct AccountDifferentialTests {
        @Test func `both servers read one file, and give the same replies`() throws {
            let scripts = Settings.projectRoot.appending(path: "Tests/Python/wibertests/accounts")
            let accounts = try String(
                contentsOf: scripts.appending(path: "accounts.conf"),
                encoding: .utf8
            )
            let file = accounts + "jetstream { store_dir: store }\n"
            let dropIn = try DropIn()
            try dropIn.write(file, to: "wiber.conf")
            let (server, port) = try dropIn.start("-c", "wiber.conf")
            let reference = try ReferenceServer(in: dropIn.folder, configuration: file)
            let command = try Command.run(
                Python.script("wibertests.accounts.differential") + [
                    "\(port):\(server.pid):\(dropIn.path("wiber.conf"))",
                    "\(reference.port):\(reference.process.pid):\(dropIn.path("nats-server.conf"))",
                ],
                within: .seconds(120)
            )
            try #require(command.isSuccess, "\(command.output)\(command.errors)")
            try eventually("the log names the changes") {
                try dropIn.read("1.err").contains(#"changed="users, accounts""#)
            }

            let swapped = file.replacing("system_account: SYS", with: "system_account: EDGE")
            try dropIn.write(swapped, to: "wiber.conf")
            server.signal(SIGHUP)
            try eventually("the warning") {
                try dropIn.read("1.err").contains("A new system_account needs a restart")
            }
            withExtendedLifetime(reference) {}
            try server.end(SIGTERM)
        }
    }
}
