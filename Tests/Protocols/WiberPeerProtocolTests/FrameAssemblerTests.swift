import Testing
import WiberBase

@testable import WiberPeerProtocol

@Suite("Large frames in parts")
struct FrameAssemblerTests {
    private let version = WireVersions.supported.highest

    private func part(_ bytes: [UInt8], of length: Int, head: Frame? = nil) -> FramePart {
        var part = FramePart(position: 1, length: length, bytes: bytes)
        if let head { FrameWriter.write(head, sequence: 0, into: &part.head) }
        return part
    }

    @Test func `every frame with contents is joined from its parts`() throws {
        var assembler = FrameAssembler()
        for sample in FrameSamples.all {
            let head = sample.with(contents: [])
            #expect((head == nil) == (sample.contents == nil))
            guard let head else { continue }
            #expect(try assembler.add(part([1, 2], of: 3), version: version) == nil)
            let frame = try assembler.add(part([3], of: 3, head: head), version: version)
            #expect(frame?.contents == [1, 2, 3])
            #expect(frame?.with(contents: sample.contents ?? []) == sample)
            #expect(assembler.byteCount == 0)
        }
    }

    @Test func `a part that does not continue its frame is refused`() throws {
        var damaged = part([3], of: 3, head: .routed([]))
        damaged.head.removeLast()
        let parts = [
            part([], of: 3), part([3], of: 4), part([3, 4], of: 3, head: .routed([])),
            part([3], of: 3), part([3], of: 3, head: .goodbye), damaged,
            part([3], of: 3, head: .part(part([1], of: 1))),
        ]
        for next in parts {
            var assembler = FrameAssembler()
            #expect(try assembler.add(part([1, 2], of: 3), version: version) == nil)
            #expect(throws: CodecError.self) { try assembler.add(next, version: version) }
        }
    }

    @Test func `a part cannot announce more than the largest frame`() {
        var bytes: [UInt8] = []
        FrameWriter.write(.part(part([1], of: FramePart.lengthMax + 1)), sequence: 0, into: &bytes)
        #expect(PeerLink.receiving(bytes).damage != nil)
    }
}
