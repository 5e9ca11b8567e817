import Glibc
import NIOCore
import Testing
import WiberBase
import WiberShardContext
import WiberTopic

@testable import WiberNIO

@Suite("Ports, files and digests")
struct LimitTests {
    @Test(arguments: [
        (EADDRINUSE, "in use"), (EACCES, "Permission denied"),
        (EADDRNOTAVAIL, "not an address of this machine"), (ENOMEM, "Cannot listen on 10.0.0.9:81"),
    ])
    func `a failure to bind a port says what to do`(code: Int32, expected: String) {
        let error = ListenError(
            address: ListenAddress(host: "10.0.0.9", port: 81, purpose: .http),
            cause: IOError(errnoCode: code, reason: "bind")
        )
        #expect(error.description.contains(expected))
        #expect(error.description.contains("81"))
        #expect(code == EADDRNOTAVAIL || error.description.contains("`http_port`"))
    }

    @Test(arguments: [72, 128, 256, 1_024, 4_096, 65_536, Int.max])
    func `all shares of the file limit fit into it`(files: Int) {
        let limit = FileLimit(files: files)
        let connections = limit.clients + limit.refused + 2 * (limit.http + limit.peers)
        let arriving = limit.accepted - FileLimit.acceptedMin
        #expect(FileLimit.fixed + limit.dataFiles + connections + arriving <= files)
    }

    @Test func `most of a large file limit goes to clients`() {
        #expect(FileLimit(files: 1_024).clients > 500)
        #expect(FileLimit(files: .max).clients == ClientLimits.connectionsMax)
        #expect(FileLimit.raise() == FileLimit.current)
    }

    @Test func `a digest is the beginning of a SHA-256`() {
        let digest = Array("abc".utf8).withUnsafeBytes { sha256Digester($0) }
        #expect(digest == Digest128(high: 0xba78_16bf_8f01_cfea, low: 0x4141_40de_5dae_2223))
        let empty = [UInt8]().withUnsafeBytes { sha256Digester($0) }
        #expect(empty == Digest128(high: 0xe3b0_c442_98fc_1c14, low: 0x9afb_f4c8_996f_b924))
    }
}
