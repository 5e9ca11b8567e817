import TestDisk
import Testing
import WiberAuth
import WiberBackup
import WiberBase

@Suite("Stored users in a backup")
struct UserBlockTests {
    private func block(_ names: String...) -> UserBlock {
        UserBlock(names.map { StoredUser(name: $0, credentials: .nkey("U")) }, in: .global)
    }

    private func isComplete(_ blocks: [[UInt8]]) -> Bool {
        var check = BackupCheck()
        for bytes in blocks {
            guard (try? check.take(Block.decode(bytes[...]))) != nil else { return false }
        }
        return check.isComplete
    }

    @Test func `no block of users can be missing unnoticed`() throws {
        var writer = BlockWriter()
        let first = writer.block(.users, block("a", "b").payload)
        let second = writer.block(.users, block("c").payload)
        let checksum = try Block.decode(second[...]).checksum
        let contents = ContentsBlock(topics: [], usersChecksum: checksum).encoded
        #expect(isComplete([first, second, contents]))
        let others: [[[UInt8]]] = [[], [first], [second], [second, first]]
        for blocks in others { #expect(!isComplete(blocks + [contents])) }
    }

    @Test func `a block has only valid, distinct names of its own account`() throws {
        let shop = try #require(AccountName("shop"))
        let forged = [block("a", "a"), block("a\n"), UserBlock(block("a").users, in: shop)]
        for payload in forged.map(\.payload) {
            #expect(throws: BackupError.self) { try UserBlock(payload: payload[...]) }
        }
    }

    @Test func `each kind of block has its recorded bytes`() throws {
        let user = StoredUser(name: "a", account: .system, credentials: .nkey("U"))
        let users = UserBlock([user], in: .system)
        let blocks = try Recording.differences(of: "userBlock", [users]) { sample, bytes in
            var writer = BlockWriter()
            bytes += writer.block(.users, sample.payload)
        } decode: {
            try UserBlock(payload: Block.decode(rest(of: &$0)[...]).payload)
        }
        var page = UserPage(users)
        page.nonce = 1
        page.version = 2
        page.isChanges = true
        page.isLast = false
        page.removed = ["b"]
        let pages = try Recording.differences(of: "userPage", [page, UserPage(users)]) {
            $1 += $0.encoded
        } decode: {
            try UserPage(encoded: rest(of: &$0))
        }
        let list = ContentsBlock(topics: [], usersChecksum: 7)
        let contents = try Recording.differences(of: "userContents", [list]) {
            $1 += $0.encoded
        } decode: {
            try ContentsBlock(Block.decode(rest(of: &$0)[...]))
        }
        for differences in [blocks, pages, contents] { #expect(differences == []) }
    }

    private func rest(of reader: inout ByteReader) throws -> [UInt8] {
        var bytes: [UInt8] = []
        while reader.remaining > 0 { bytes.append(try reader.integer(UInt8.self)) }
        return bytes
    }
}
