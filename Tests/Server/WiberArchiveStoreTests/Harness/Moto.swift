import Foundation
import TestSetup
import Testing
import WiberArchiveStore
import WiberConfig

/// The S3 server of the end-to-end tests, which all tests here share and which ends with them.
struct Moto: Decodable {
    private static let shared = Result { try start() }

    let port: String
    let id: String
    let secret: String
    let role: String
    /// The web identity token that STS accepts.
    let token: String

    /// The variables with the server's address, without credentials.
    var address: [String: String] {
        ["AWS_ENDPOINT_URL": "http://127.0.0.1:\(port)", "AWS_EC2_METADATA_DISABLED": "true"]
    }

    /// Returns the server that all tests share.
    static func running() throws -> Moto {
        try Programs.require()
        return try shared.get()
    }

    var keys: [String: String] { ["AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": secret] }

    /// Opens a new prefix in the bucket.
    func open(_ variables: [String: String], credentialsFile: String? = nil) throws -> OpenArchive {
        var location = try ArchiveLocation("s3://wiber/\(UUID().uuidString)")
        location.credentialsFile = credentialsFile
        return try location.open(environment: address.merging(variables) { $1 })
    }

    private static func start() throws -> Moto {
        let root = #filePath.replacing(/Tests.Server.WiberArchiveStoreTests.*/, with: "")
        try #require(
            FileManager.default.isExecutableFile(atPath: root + ".venv/bin/python"),
            "no .venv with moto: run ./dev check --all, which makes it"
        )
        let (scratch, process, output) = (try Scratch(), Process(), Pipe())
        defer { withExtendedLifetime(scratch) {} }
        process.executableURL = URL(filePath: root + ".venv/bin/python")
        process.environment = ProcessInfo.processInfo.environment.merging([
            "PYTHONPATH": root + "Tests/Python"
        ]) { $1 }
        process.arguments = [
            "-B", "-m", "wibertests.archive.s3_server", scratch.path + "/facts",
        ]
        process.standardOutput = output
        try process.run()
        // The server prints a line once it has written the file.
        try #require(!output.fileHandleForReading.availableData.isEmpty, "moto did not start")
        return try JSONDecoder().decode(
            Moto.self,
            from: Data(contentsOf: URL(filePath: scratch.path + "/facts"))
        )
    }
}
