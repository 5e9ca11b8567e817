import WiberGuides
import WiberManagementAPI
import WiberSim

/// Runs each story once, in one worker at a time, and keeps its timeline.
actor StoryCache {
    private var stories: [Guide: Task<[UInt8]?, Never>] = [:]
    private var newest: Task<[UInt8]?, Never>?

    func story(of guide: Guide) async throws(APIFailure) -> [UInt8] {
        let task = stories[guide] ?? start(guide)
        if let story = await task.value { return story }
        if stories[guide] == task { stories[guide] = nil }
        throw .noSimulator
    }

    private func start(_ guide: Guide) -> Task<[UInt8]?, Never> {
        let task = Task { [previous = newest] () -> [UInt8]? in
            _ = await previous?.value
            let reply = await GuideProcess.start()?.ask(Array("story \(guide.rawValue)".utf8))
            return reply.flatMap { GuideWorker.isFailure($0) ? nil : $0 }
        }
        stories[guide] = task
        newest = task
        return task
    }
}
