import Testing
import WiberClient

@Suite("Key-value transactions")
struct KeyValueTransactionTests {
    @Test(arguments: ServerKind.allCases)
    func `all keys change or none`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b"))
            for key in ["a", "b", "c"] { try await store.put(key, "old") }
            try await store.delete("c")

            var transaction = KeyValueTransaction()
            transaction.update("a", "new", revision: 1)
            transaction.delete("b", revision: 2)
            transaction.create("c", "new")
            transaction.put("d", "new")
            #expect(try await store.commit(transaction) == ["a": 5, "b": 6, "c": 7, "d": 8])
            #expect(try await store.get("a")?.value == "new")
            #expect(try await store.get("b") == nil)

            let failures: [(WiberError.Code, (inout KeyValueTransaction) -> Void)] = [
                (.conflict, { $0.update("a", "x", revision: 1) }),
                (.conflict, { $0.delete("a", revision: 1) }),
                (.alreadyExists, { $0.create("a", "x") }), (.invalidArgument, { $0.delete("e") }),
                (.invalidArgument, { $0.put("*", "x") }),
            ]
            for (code, add) in failures {
                var transaction = KeyValueTransaction()
                transaction.put("e", "x")
                add(&transaction)
                await expectError(code) { try await store.commit(transaction) }
            }
            #expect(try await store.bucket.status().lastRevision == 8)

            // A program that creates its bucket at each start must still start.
            try await client.jetStream.createKeyValueStore(.init(name: "b"))
            await expectError(.alreadyExists) {
                try await client.jetStream.createKeyValueStore(.init(name: "b", history: 2))
            }
        }
    }

    @Test func `a user that may not update the topic learns what to do`() async throws {
        let text = """
            auth_timeout: 60s
            authorization: { no_auth_user: app, users: [{ user: app, \
            permissions: { publish: { deny: ["$JS.API.STREAM.UPDATE.>"] } } }] }
            """
        try await withServers(.wiber, configuration: text) { servers in
            let client = try await servers.connect()
            let store = try await client.jetStream.createKeyValueStore(.init(name: "b"))
            var transaction = KeyValueTransaction()
            transaction.put("a", "1")
            let error = await expectError(.permissionDenied) { try await store.commit(transaction) }
            #expect(error?.message.contains("allow_atomic") == true)
            try await client.close()
        }
    }
}
