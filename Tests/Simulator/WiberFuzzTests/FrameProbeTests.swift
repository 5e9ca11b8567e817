import TestDisk
import Testing
import WiberFuzz

@testable import WiberPeerProtocol

@Suite("The fuzzer's properties of peer frames")
struct FrameProbeTests {
    @Test(arguments: try Recording.samples(of: "frame"))
    func `GHSA-qrcv: a frame round-trips, also when cut or overwritten`(_: String, sample: [UInt8])
    {
        sample.withUnsafeBytes(PeerFrameProbe.check)
        let input = [sample[4]] + Array(sample[FrameHeader.size...])
        let words: [[UInt8]] = [[0], [13, 10], [UInt8](repeating: 255, count: 8)]
        for position in input.indices {
            input[...position].withUnsafeBytes(PeerFrameProbe.check)
            for word in words {
                let changed = input[..<position] + word + input.dropFirst(position + word.count)
                changed.withUnsafeBytes(PeerFrameProbe.check)
            }
        }
    }
}
