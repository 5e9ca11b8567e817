import Foundation
import Logging
import Testing
import WiberShardContext

@testable import WiberServer

@Suite("Time zones from the machine's files")
struct TimeZoneTests {
    /// The start of 2027, and noon on 15 January.
    private static let (year, winter) = (1_798_761_600, 1_800_014_400)

    /// Returns a file with one change, from UTC to an offset.
    private func file(offset: Int, from time: Int = 0, footer: String = "") -> [UInt8] {
        func bytes(_ value: Int, _ size: Int) -> [UInt8] {
            (0..<size).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
        func block(timeSize: Int) -> [UInt8] {
            var block = Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15)
            block += [0, 0, 0, 1, 2, 1].flatMap { bytes($0, 4) }
            block += bytes(time, timeSize) + [1]
            block += [0, offset].flatMap { bytes($0, 4) + [0, 0] }
            return block + [0]
        }
        return block(timeSize: 4) + block(timeSize: 8) + Array("\n\(footer)\n".utf8)
    }

    private func withFolder(_ body: (URL) throws -> Void) throws {
        let root = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: root) }
        try FileManager.default.createDirectory(
            at: root.appending(path: "zones/Asia"),
            withIntermediateDirectories: true
        )
        try body(root.appending(path: "zones"))
    }

    private func zones(in folder: URL) -> TimeZones {
        TimeZones(folder: folder.path, logger: Logger(label: "") { _ in SwiftLogNoOpLogHandler() })
    }

    @Test func `a change applies from its own second on`() throws {
        let rules = try #require(ZoneRules(file(offset: -3_600, from: Self.winter)))
        #expect(rules.offset(at: Self.winter - 1) == 0)
        #expect(rules.offset(at: Self.winter) == -3_600)
    }

    /// The changes are in hours since the start of 2027, and the offsets in minutes.
    @Test(arguments: [
        ("CET-1CEST,M3.5.0,M10.5.0/3", 60, [2_065: 120, 7_273: 60]),
        ("IST-1GMT0,M10.5.0,M3.5.0/1", 0, [2_065: 60, 7_273: 0]),
        ("<-02>2<-01>,M3.5.0/-1,M10.5.0/0", -120, [2_065: -60, 7_273: -120]),
        ("<+1030>-10:30<+11>-11,M10.1.0/2:30,M4.1.0", 660, [2_223: 630, 6_592: 660]),
        ("AAA0BBB,J60/0,100/1", 0, [1_416: 60, 2_400: 0]),
        ("EST5EDT,0/0,J365/25", -240, [:]),
        ("<+0545>-5:45", 345, [:]),
    ])
    func `the footer gives the changes of each year`(
        footer: String,
        first: Int,
        changes: [Int: Int]
    ) throws {
        let rules = try #require(ZoneRules(file(offset: 0, footer: footer)))
        var expected = first
        let wrong = (0..<8_760).first { hour in
            expected = changes[hour] ?? expected
            return [0, 3_599].contains {
                rules.offset(at: Self.year + 3_600 * hour + $0) != 60 * expected
            }
        }
        #expect(wrong == nil)
    }

    @Test func `a truncated file is refused, and no flipped bit traps`() {
        let whole = file(offset: 60, from: Self.winter, footer: "<-02>2<-01>,J30/-1,M10.5.0/0:30")
        for count in whole.indices { #expect(ZoneRules(Array(whole[..<count])) == nil) }
        for bit in 0..<8 * whole.count {
            var bytes = whole
            bytes[bit / 8] ^= 1 << (bit % 8)
            let rules = ZoneRules(bytes)
            for time in [.min, 0, Self.winter, .max] {
                #expect(abs(rules?.offset(at: time) ?? 0) <= ZoneRules.offsetMax + 3_600)
            }
        }
    }

    @Test func `the machine's files are read, and agree with the built-in rules for 2023`() throws {
        let folder = ZoneFolder(path: TimeZones.systemFolder)
        let names = try FileManager.default.subpathsOfDirectory(atPath: folder.path)
        #expect(names.filter { folder.file(of: $0)?.isDamaged == true } == [])
        #expect(folder.version?.hasPrefix("2") == true)
        for name in ["Europe/Dublin", "America/New_York", "Australia/Lord_Howe", "Asia/Tokyo"] {
            let rules = try #require(folder.file(of: name)?.rules)
            let builtIn = try #require(TimeZone(identifier: name))
            let wrong = stride(from: 1_672_531_200, to: 1_704_067_200, by: 7_200).first {
                let date = Date(timeIntervalSince1970: Double($0))
                return rules.offset(at: $0) != builtIn.secondsFromGMT(for: date)
            }
            #expect(wrong == nil, "\(name)")
        }
    }

    @Test func `a file replaces the built-in rules while it is intact`() throws {
        try withFolder { folder in
            let zones = zones(in: folder)
            let source = zones.source
            #expect(source.offset("Asia/Tokyo", Self.winter) == 32_400)
            #expect(source.version()?.wholeMatch(of: /2\d+[a-z]+ \(built in\)/) != nil)

            try Data("# version 2031c\n".utf8).write(to: folder.appending(path: "tzdata.zi"))
            try Data(file(offset: 60)).write(to: folder.appending(path: "Asia/Tokyo"))
            try Data(file(offset: 120)).write(to: folder.appending(path: "Asia/New"))
            zones.refresh()
            #expect(source.offset("Asia/Tokyo", Self.winter) == 60)
            #expect(source.offset("Asia/New", Self.winter) == 120)
            #expect(source.offset("Asia/Seoul", Self.winter) == 32_400)
            #expect(source.version() == "2031c")

            try Data().write(to: folder.appending(path: "Asia/Tokyo"))
            zones.refresh()
            #expect(source.offset("Asia/Tokyo", Self.winter) == 32_400)
            #expect(source.version() == "2031c (damaged)")
        }
    }

    @Test func `a file is read at its first use, and not at the start`() throws {
        try withFolder { folder in
            try Data(file(offset: 60)).write(to: folder.appending(path: "Asia/Tokyo"))
            let source = zones(in: folder).source
            try Data(file(offset: 120)).write(to: folder.appending(path: "Asia/Tokyo"))
            #expect(source.offset("Asia/Tokyo", Self.winter) == 120)
            try Data(file(offset: 180)).write(to: folder.appending(path: "Asia/Tokyo"))
            #expect(source.offset("Asia/Tokyo", Self.winter) == 120)
        }
    }

    @Test func `a name cannot leave the folder, and a pipe does not block`() throws {
        try withFolder { folder in
            let outside = folder.deletingLastPathComponent().appending(path: "Outside")
            try Data(file(offset: 60)).write(to: outside)
            try Data(file(offset: 60)).write(to: folder.appending(path: "localtime"))
            #expect(mkfifo(folder.path + "/Pipe", 0o600) == 0)
            #expect(symlink(".", folder.path + "/Asia/Loop") == 0)
            let source = zones(in: folder).source
            let names = ["../Outside", outside.path, "Asia/../../Outside", "localtime", "Pipe"]
            for name in names + ["", "Asia", "Asia/Tokyo\0", "GMT+2", "Local"] {
                #expect(source.offset(name, Self.winter) == nil, "\(name)")
            }
        }
    }
}
