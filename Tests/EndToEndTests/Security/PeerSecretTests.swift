import Testing

extension EndToEnd {
    @Suite("The peer secret")
    struct PeerSecretTests {
        private func check(_ name: String) throws {
            let script: [String] = Python.script("wibertests.security.peer_port")
            let binary: [String] = ["/usr/bin/env", "WIBER_BINARY=\(try Settings.binary())"]
            let result = try Command.run(binary + script + [name], within: .seconds(240))
            #expect(result.isSuccess, "\(result.errors.suffix(8_000))")
        }

        @Test(arguments: [
            "stranger", "impostor", "files", "joining_node", "changed_file", "held_level",
        ])
        func `only nodes with the secret take part`(name: String) throws { try check(name) }

        @Test func `a node of another user needs a secret file`() throws {
            try Tool.requireRoot(for: "tests that run a node as another user")
            try check("other_user")
        }
    }
}
