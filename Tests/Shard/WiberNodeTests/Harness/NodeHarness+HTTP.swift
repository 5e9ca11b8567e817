import WiberAuth

extension NodeHarness {
    /// Sends a request such as `GET /path` to the application port of the first node.
    func http(_ request: String) -> TestClient {
        let client = connect(to: 0, port: .application)
        client.rawInput = []
        send(client, Array("\(request) HTTP/1.1\r\nHost: localhost\r\n\r\n".utf8))
        return client
    }
}
