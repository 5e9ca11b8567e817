import Dispatch
import Testing
import WiberBase
import WiberShardContext

@testable import WiberBackup
@testable import WiberNIO

@Suite("Archive threads")
struct ArchiveThreadsTests {
    /// A store whose listings and reads hang until they are released.
    private struct HangingStore: ArchiveStore {
        let entered = DispatchSemaphore(value: 0)
        let released = DispatchSemaphore(value: 0)

        func list(_ folder: String) -> [String] {
            entered.signal()
            released.wait()
            return []
        }

        func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
            _ = list(path)
            throw .missing(object: path)
        }

        func put(_ path: String, _ bytes: [UInt8]) {}
        func remove(_ paths: [String]) {}
        func removeUnfinished(in folder: String, where isAbandoned: (String) -> Bool) {}
    }

    @Test func `reads run in parallel while all other threads hang`() {
        let (store, done) = (HangingStore(), DispatchSemaphore(value: 0))
        let threads = ArchiveThreads(store)
        let name = ArchiveName(.messages, term: Term(1), attempt: 1, key: .plain)
        let page = ArchiveIndex.Page(
            isSummary: false,
            end: Sequence(2),
            lastTime: Timestamp(0),
            bytes: 0..<1,
            length: 1,
            checksum: 0
        )
        for _ in 0..<20 { threads.run(.list(folder: "")) { _ in done.signal() } }
        for _ in 0..<20 { threads.run(.readPage(folder: "", name, page)) { _ in done.signal() } }
        for _ in 0..<ArchiveThreads.readersMax + ArchiveThreads.writersMax {
            #expect(store.entered.wait(timeout: .now() + 60) == .success)
        }
        #expect(store.entered.wait(timeout: .now()) == .timedOut)
        for _ in 0..<40 { store.released.signal() }
        for _ in 0..<40 { #expect(done.wait(timeout: .now() + 60) == .success) }
    }
}
