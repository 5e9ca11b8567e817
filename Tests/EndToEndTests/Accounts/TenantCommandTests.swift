import Foundation
import Testing

extension EndToEnd {
    @Suite("Accounts in the commands")
    struct TenantCommandTests {
        /// A cluster with a topic `orders` in three accounts.
        private func filled() throws -> TenantCluster {
            let tenants = try TenantCluster()
            for (text, user) in [("GLOBAL", "root"), ("BLUE", "blue"), ("CLOAK", "other")] {
                try tenants.addOrders(text, as: user)
            }
            return tenants
        }

        @Test func `a command acts in its user's account, or in the chosen one, or fails`() throws {
            let tenants = try filled()
            for line in ["topic info orders", "history orders", "topic get orders 1"] {
                #expect(try tenants.run(line, as: "blue").contains("BLUE"))
            }
            for line in ["topic info orders", "topic get orders 1", "topic ls --json"] {
                #expect(try tenants.run("\(line) --account blue", as: "sys").contains("BLUE"))
                let error = try tenants.failure(of: "\(line) --account CLOAKED", as: "blue")
                #expect(error.contains("confined to the account blue"))
            }
            for line in [
                "pub orders x", "history orders", "kv ls", "consumer ls", "cluster balance",
            ] {
                let error = try tenants.failure(of: "\(line) --account blue", as: "root")
                #expect(error.contains("cannot use --account"), "\(line)")
                #expect(error.contains("Log in as a user of the other account"), "\(line)")
            }
            let status = try tenants.run("cluster status", as: "sys")
            #expect(["\norders ", "blue/orders", "CLOAKED/orders"].allSatisfy(status.contains))
            #expect(try !tenants.run("cluster status --json", as: "blue").contains("CLOAK"))
            #expect(try tenants.failure(of: "upgrade check", as: "blue").contains("confined"))
            #expect(try tenants.run("upgrade check", as: "sys").contains("Ready"))
        }

        @Test func `a backup of all accounts restores equal names into their own accounts`() throws
        {
            let tenants = try filled()
            let (backup, export) = (tenants.path("backup"), tenants.path("export"))
            let line = "backup --all-accounts --to \(backup)"
            #expect(try tenants.failure(of: line, as: "blue").contains("confined"))
            #expect(try tenants.run(line, as: "root").contains("blue/orders: 1 message"))
            try tenants.node.terminate()
            let salvage = try Command.wiber([
                "data", "export", tenants.node.data.path, "--to", export,
            ])
            #expect(salvage.output.contains("CLOAKED/orders: last sequence 1"), "\(salvage.errors)")

            for source in [backup, export] {
                let copy = try TenantCluster()
                #expect(
                    try copy.failure(of: "restore \(source)", as: "root").contains("--from-account")
                )
                #expect(try copy.run("topic ls --json", as: "root").hasPrefix("[]"))
                try copy.run("restore \(source) --all-accounts", as: "sys")
                for (text, user) in [("GLOBAL", "root"), ("BLUE", "blue"), ("CLOAK", "other")] {
                    #expect(try copy.run("history orders", as: user).contains(text))
                }
            }
        }

        @Test func `a topic that is refused halfway does not end the restore of the others`() throws
        {
            let tenants = try filled()
            let backup = tenants.path("backup")
            try tenants.run("backup --all-accounts --to \(backup)", as: "root")
            let small = "name: CLOAKED, jetstream: { max_disk: 2 }"
            let copy = try TenantCluster(
                settings: TenantCluster.settings.replacing("name: CLOAKED", with: small)
            )
            let error = try copy.failure(of: "restore \(backup) --all-accounts", as: "sys")
            #expect(error.contains("CLOAKED/orders") && error.contains("stays closed"))
            #expect(try copy.run("account ls", as: "sys").contains(/CLOAKED .* of 2 B/))
            let usage = try copy.run("account info --account CLOAKED", as: "sys")
            #expect(usage.contains("of 2 B, counting every replica"), "\(usage)")
            for (text, user) in [("GLOBAL", "root"), ("BLUE", "blue")] {
                #expect(try copy.run("history orders", as: user).contains(text))
            }
        }

        @Test func `a backup file does not let a tenant write into the account that it names`()
            throws
        {
            let tenants = try TenantCluster()
            try tenants.addOrders("CLOAK", as: "other")
            let backup = tenants.path("backup")
            try tenants.run("backup --all --to \(backup)", as: "other")
            try tenants.run("topic rm orders --yes", as: "other")
            let error = try tenants.failure(of: "restore \(backup) --all-accounts", as: "blue")
            #expect(error.contains("confined"))
            #expect(try tenants.run("restore \(backup)", as: "blue").contains("blue/orders"))
            #expect(try tenants.run("topic ls --json", as: "other").hasPrefix("[]"))
        }

        @Test func `equal names have separate archives`() throws {
            let tenants = try TenantCluster()
            let archive = tenants.path("archive")
            try FileManager.default.createDirectory(
                atPath: archive,
                withIntermediateDirectories: true
            )
            try tenants.node.terminate()
            try tenants.cluster.configure(
                TenantCluster.settings + "archive: { directory: \(archive), interval: 1s }\n"
            )
            try tenants.node.startAndWait()
            let users = ["root", "blue", "other"]
            for user in users {
                try tenants.run("topic add orders --local-max-age 1d", as: user)
                try tenants.run("pub orders old-\(user)", as: user)
            }
            try eventually("three manifests with a message") {
                let output = try Command.wiber(["archive", archive, "--json"]).output
                return output.ranges(of: #""messages":1,"#).count == 3
            }
            let listing = try Command.wiber(["archive", archive]).output
            #expect(["blue/orders ", "CLOAKED/orders ", "3 topics"].allSatisfy(listing.contains))

            // The cluster deletes the folder of a deleted topic only later.
            try tenants.run("topic rm orders --yes", as: "blue")
            #expect(try tenants.failure(of: "restore \(archive)", as: "blue").contains("accounts"))
            try tenants.run("restore \(archive) --from-account blue", as: "blue")
            #expect(try tenants.run("topic get orders 1", as: "blue").contains("old-blue"))
            let files = try FileManager.default.subpathsOfDirectory(atPath: archive)
            #expect(!files.contains { $0.hasSuffix("/keep") })
        }
    }
}
