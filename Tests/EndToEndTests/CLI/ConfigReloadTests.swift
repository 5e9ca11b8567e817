import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("wiber config reload, and the doctor's view of the configuration")
    struct ConfigReloadTests {
        @Test func `a change that misses a node is named until all nodes have it`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let node = cluster.nodes[0]
            func expect(_ command: String, succeeds: Bool, _ text: String) throws {
                try eventually("`\(command)` prints \(text)") {
                    let result = try node.run(command)
                    return result.isSuccess == succeeds && result.output.contains(text)
                }
            }
            try cluster.configure("max_payload: 100\n")
            try expect("doctor", succeeds: false, "[reload_pending]")
            for other in cluster.nodes.prefix(2) { other.process?.signal(SIGHUP) }
            try expect("doctor", succeeds: false, "The configuration of n3 differs")
            try expect("config reload", succeeds: true, "n3: reloaded")

            try cluster.configure("max_paylod: 100\n")
            try expect("config reload", succeeds: false, "n2: failed. The configuration file is")
            try expect("doctor", succeeds: false, "[reload_refused]")

            try cluster.configure("auto_create_topics: false\n")
            try expect("config reload", succeeds: false, "Restart it to apply: auto_create_topics.")

            try cluster.configure("max_paylod: 100\n")
            try expect("config reload", succeeds: false, "`wiber config check` on the file.\nn2:")

            try cluster.configure("")
            try cluster.nodes[2].kill()
            try expect("config reload", succeeds: false, "n3: failed. Its HTTP port does not")
        }
    }
}
