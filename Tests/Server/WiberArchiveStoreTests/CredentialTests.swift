import Foundation
import NIOHTTP1
import Synchronization
import Testing
import WiberBackup

@testable import WiberArchiveStore

@Suite("S3 credentials")
struct CredentialTests {
    private static let document = """
        {"AccessKeyId": "issued", "SecretAccessKey": "s", "Token": "t", "Expiration": "2999-01-01T00:00:00Z"}
        """

    private let scratch: Scratch

    init() throws { scratch = try Scratch() }

    @Test func `every kind of request is refused with a wrong secret`() throws {
        let moto = try Moto.running()
        let store = try moto.open(["AWS_ACCESS_KEY_ID": moto.id, "AWS_SECRET_ACCESS_KEY": "hidden"])
            .store
        let errors = [
            failure { try store.put("x", [1]) }, failure { try store.read("x", 0..<1) },
            failure { try store.list("") }, failure { try store.remove(["x"]) },
        ]
        for error in errors {
            #expect(error.contains("SignatureDoesNotMatch"), "\(error)")
            #expect(!error.contains("hidden") && !error.contains(moto.id))
        }
    }

    @Test func `missing or incomplete credentials are reported`() throws {
        let moto = try Moto.running()
        #expect(failure { try moto.open([:]).store.list("") }.contains("there are no credentials"))
        #expect(failure { try moto.open(["AWS_ACCESS_KEY_ID": "a"]) }.contains("Set both"))
        #expect(
            failure { try moto.open(["AWS_WEB_IDENTITY_TOKEN_FILE": "f"]) }.contains("AWS_ROLE_ARN")
        )
        let file = try scratch.file("credentials", "[other]\naws_access_key_id=hidden")
        let error = failure { try moto.open(moto.keys, credentialsFile: file) }
        #expect(error.contains("no section [default]") && !error.contains("hidden"))
        let remote = ["AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://example.com/"]
        #expect(failure { try moto.open(remote) }.contains("plain text"))
    }

    @Test func `a file gives the selected profile, and a change applies at once`() throws {
        let moto = try Moto.running()
        func text(_ secret: String) -> String {
            "# Keys\n[wiber]\naws_access_key_id = \(moto.id)\r\naws_secret_access_key=\(secret)\n"
                + "[default]\naws_access_key_id = a\naws_secret_access_key = b\n"
        }
        try FileManager.default.createDirectory(
            atPath: scratch.path + "/.aws",
            withIntermediateDirectories: true
        )
        let file = try scratch.file(".aws/credentials", text("old"))
        let archives = [
            try moto.open(["AWS_PROFILE": "wiber"], credentialsFile: file),
            try moto.open(["AWS_PROFILE": "wiber", "AWS_SHARED_CREDENTIALS_FILE": file]),
            try moto.open(["AWS_PROFILE": "wiber", "HOME": scratch.path]),
        ]
        for archive in archives {
            #expect(throws: ArchiveError.self) { try archive.store.list("") }
        }
        try scratch.file(".aws/credentials", text(moto.secret))
        for archive in archives { #expect(try archive.store.list("") == []) }
    }

    @Test func `a web identity token is exchanged for the credentials of a role`() throws {
        let moto = try Moto.running()
        let file = try scratch.file("token", "hidden")
        let store = try moto.open(["AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": moto.role])
            .store
        let error = failure { try store.list("") }
        #expect(error.contains("InvalidIdentityToken") && !error.contains("hidden"), "\(error)")
        try scratch.file("token", moto.token + "\n")
        try store.putAndVerify("x", [1])
    }

    @Test func `a container's credentials are fetched again when the server calls them expired`()
        throws
    {
        let agent = try ScriptedServer(.status(200, Self.document))
        let server = try ScriptedServer(.status(200), .error(400, "ExpiredToken"), .status(200))
        let store = try server.store([
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": agent.url + "/v1/credentials",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": try scratch.file("token", "pod\n"),
        ])
        for _ in 0..<2 { try store.put("x", [1]) }
        #expect(agent.heads.map { $0.headers["authorization"] } == [["pod"], ["pod"]])
        #expect(server.heads.last?.headers["x-amz-security-token"] == ["t"])
    }

    @Test func `an EC2 instance gives the credentials of its role`() throws {
        let service = try ScriptedServer(
            .status(200, "session"),
            .status(200, "node\n"),
            .status(200, Self.document)
        )
        let server = try ScriptedServer(.status(200))
        try server.store(["AWS_EC2_METADATA_SERVICE_ENDPOINT": service.url]).put("x", [1])
        let roles = "GET /latest/meta-data/iam/security-credentials/"
        #expect(service.requests == ["PUT /latest/api/token", roles, roles + "node"])
        #expect(service.heads.last?.headers["x-aws-ec2-metadata-token"] == ["session"])
        #expect(server.heads.last?.headers["authorization"].first?.contains("=issued/") == true)
    }

    @Test func `temporary credentials are renewed early, and outlast a failed renewal`() throws {
        let fetches = Atomic(0)
        let cache = CredentialCache { () throws(RequestFailure) in
            let count = fetches.add(1, ordering: .relaxed).newValue
            guard count % 2 == 1, var issued = Credentials(id: "\(count)", secret: "s", token: nil)
            else {
                throw RequestFailure(reason: "down")
            }
            issued.expiry = count * 1_000
            return issued
        }
        #expect(
            try [0, 700, 800, 805, 810].map { try cache.current(at: $0).id } == [
                "1", "1", "1", "1", "3",
            ]
        )
        #expect(throws: RequestFailure.self) { try cache.current(at: 3_000) }
        let ids = Mutex<Set<String?>>([])
        DispatchQueue.concurrentPerform(iterations: 8) { _ in
            let id = try? cache.current(at: 3_000).id
            ids.withLock { _ = $0.insert(id) }
        }
        #expect(ids.withLock { $0 } == ["5"])
    }
}
