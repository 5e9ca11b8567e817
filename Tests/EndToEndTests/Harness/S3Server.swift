import Foundation
import Glibc
import Testing

/// An S3 server with one bucket, which checks signatures and permissions (`archive/s3_server.py`).
final class S3Server {
    let bucket = "wiber"
    let port: Int
    /// The variables with the endpoint, the region and the credentials, for nodes and commands.
    let environment: [String: String]
    /// The same credentials as a file, for `archive.credentials_file`.
    let credentialsFile: String
    private let process: ChildProcess

    /// Starts the server, whose files go to `folder`.
    init(in folder: URL) throws {
        try #require(
            FileManager.default.isExecutableFile(atPath: Python.interpreter),
            "no .venv with moto: run ./dev check --all, which makes it"
        )
        let name = folder.appending(path: "s3-\(UUID().uuidString.prefix(8))").path
        let output = URL(filePath: name + ".out")
        process = try ChildProcess(
            Python.script("wibertests.archive.s3_server") + [name + ".json"],
            folder: folder,
            output: output,
            errors: output
        )
        let facts = try obtain(
            "the S3 server, which logs to \(output.path),",
            within: .seconds(120)
        ) {
            try JSONDecoder().decode(
                [String: String].self,
                from: Data(contentsOf: URL(filePath: name + ".json"))
            )
        }
        let (id, secret) = (try #require(facts["id"]), try #require(facts["secret"]))
        port = try #require(facts["port"].flatMap { Int($0) })
        environment = [
            "AWS_ENDPOINT_URL": "http://127.0.0.1:\(port)", "AWS_REGION": "us-east-1",
            "AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "",
            "AWS_ENDPOINT_URL_S3": "", "AWS_PROFILE": "",
        ]
        credentialsFile = name + ".credentials"
        try Data("[default]\naws_access_key_id = \(id)\naws_secret_access_key = \(secret)\n".utf8)
            .write(to: URL(filePath: credentialsFile))
    }

    var endpoint: String { "http://127.0.0.1:\(port)" }

    /// The size of each object, by key.
    func objects() throws -> [String: Int] { try report("objects") }

    /// The keys of unfinished multipart uploads.
    func uploads() throws -> [String] { try report("uploads") }

    /// The number of S3 requests so far, by HTTP method.
    func requests() throws -> [String: Int] { try report("requests") }

    func read(_ key: String) throws -> Data { try ask("GET", "object/" + key) }

    /// Creates or overwrites an object.
    func write(_ key: String, _ bytes: Data) throws {
        let socket = try Socket(port: port)
        let head = "PUT /_test/object/\(key) HTTP/1.1\r\nContent-Length: \(bytes.count)\r\n\r\n"
        try socket.send(Array(head.utf8) + bytes, within: .seconds(60))
        var reply: [UInt8] = []
        try socket.receive(into: &reply, within: .seconds(60))
        try #require(reply.starts(with: "HTTP/1.1 200".utf8))
    }

    func delete(_ key: String) throws { _ = try ask("DELETE", "object/" + key) }

    /// Stops answering, also to the methods above, while connections are still accepted.
    func pause() { process.signal(SIGSTOP) }

    func resume() { process.signal(SIGCONT) }

    private func report<Value: Decodable>(_ name: String) throws -> Value {
        try JSONDecoder().decode(Value.self, from: ask("GET", name))
    }

    private func ask(_ method: String, _ path: String) throws -> Data {
        let response = try HTTP.get(
            "/_test/" + path,
            port: port,
            method: method,
            within: .seconds(60)
        )
        guard response.status == 200 else {
            throw UnexpectedReply(request: path, reply: response.text)
        }
        return response.body
    }
}
