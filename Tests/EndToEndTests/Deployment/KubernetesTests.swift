import Foundation
import Testing

extension EndToEnd {
    @Suite("The Helm chart under a stand-in for Kubernetes")
    struct KubernetesTests {
        @Test func `restarts, scaling and lost volumes lose no acknowledged message`() throws {
            try Tool.requireRoot(for: "tests that run pods")
            try ChartScript.run("events", ["secured", "defaults", "own_certificates"])
        }
    }
}
