import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Keys on the application port")
struct HTTPKeyTests {
    private let harness: NodeHarness
    private let client: HTTPWorker

    init() {
        var options = NodeHarness.Options()
        options.app = AppSettings()
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        self.harness = harness
        client = HTTPWorker(harness)
        createBucket()
    }

    private func createBucket() {
        let settings = #"{"name":"KV_b","subjects":["$KV.b.>"],"allow_direct":true}"#
        _ = harness.streams("CREATE.KV_b", settings)
        #expect(harness.run { harness.isSettled("KV_b") })
    }

    @Test func `a value returns with its revision and its type`() {
        let fields = "Host: localhost\r\ncontent-type: text/plain\r\nWiber-Header-Shop: 7"
        #expect(client.ask("PUT", "buckets/b/keys/a/b", "x", fields: fields)["ETag"] == #""1""#)
        let value = client.ask("GET", "buckets/b/keys/a/b")
        #expect((value.body, value["ETag"]) == ("x", #""1""#))
        #expect((value["Content-Type"], value["Wiber-Header-Shop"]) == ("text/plain", "7"))
        #expect(!value.head.contains("Nats-") && !value.head.contains("octet-stream"))
        #expect(client.ask("DELETE", "buckets/b/keys/a/b").status == 204)
        #expect(client.ask("GET", "buckets/b/keys/a/b").summary == "404 no_key")
    }

    @Test func `a value that looks like a refusal is read only once`() {
        let text = #"{"error":{"code":503,"err_code":10008,"description":"unavailable"}}"#
        #expect(client.ask("PUT", "buckets/b/keys/k", text).status == 200)
        #expect(client.ask("GET", "buckets/b/keys/k").body == text)
        #expect(harness.machines.indices.reduce(0) { $0 + harness.counter("direct_gets", $1) } == 1)
    }

    @Test func `a connection notices that its bucket is replaced`() {
        #expect(client.ask("PUT", "buckets/b/keys/k", "x").status == 200)
        _ = harness.streams("DELETE.KV_b")
        harness.run(for: .seconds(1))
        #expect(client.ask("GET", "buckets/b/keys/k").summary == "404 no_bucket")
        createBucket()
        #expect(client.ask("GET", "buckets/b/keys/k").summary == "404 no_key")
    }

    @Test func `each request of a connection acts as its own user`() {
        harness.restrict(Permissions(publish: .allowing(["other"])))
        let proxy = HTTPWorker(harness)
        func put(as login: String) -> Int {
            let pair = String(decoding: Base64.encode(Array(login.utf8)), as: UTF8.self)
            let fields = "Host: site.example\r\nAuthorization: Basic \(pair)"
            return proxy.ask("PUT", "buckets/b/keys/k", "x", fields: fields).status
        }
        let logins = ["root:pw", "root:pw", "bob:pw", "bob:pw", "root:pw", "root:px"]
        #expect(logins.map(put) == [200, 200, 403, 403, 200, 401])
    }

    @Test func `each request of a connection needs a known host`() {
        for host in ["127.0.0.1", "127.0.0.1", "site.example", "site.example", "localhost"] {
            let response = client.ask("GET", "buckets/b/keys/k", fields: "Host: \(host)")
            #expect(response.summary == (host == "site.example" ? "403 bad_host" : "404 no_key"))
        }
    }
}
