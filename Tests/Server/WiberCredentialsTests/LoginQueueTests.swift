import Dispatch
import Synchronization
import Testing
import WiberAuth
import WiberBase

@testable import WiberCredentials

/// Collects the outcomes of logins from any thread.
private final class Outcomes: Sendable {
    private let verdicts = Mutex<[Verdict]>([])

    var all: [Verdict] { verdicts.withLock { $0 } }

    func add(_ verdict: Verdict) { verdicts.withLock { $0.append(verdict) } }
}

@Suite("Logins that wait for a check")
struct LoginQueueTests {
    private func request(
        from source: String = "source",
        password: Secret? = nil,
        isWanted: Bool = true,
        _ outcomes: Outcomes
    ) -> LoginQueue.Request {
        var login = Login()
        login.password = password
        return LoginQueue.Request(
            login: login,
            source: source,
            isWanted: { isWanted },
            completion: { outcomes.add($0) }
        )
    }

    /// Occupies one thread of the queue until the returned semaphore is signaled.
    private func occupy(_ queue: LoginQueue) async -> DispatchSemaphore {
        let gate = DispatchSemaphore(value: 0)
        await withCheckedContinuation { (started: CheckedContinuation<Void, Never>) in
            queue.submit(request(Outcomes())) { _ in
                started.resume()
                gate.wait()
            }
        }
        return gate
    }

    @Test(arguments: [1, 10_000])
    func `ten thousand logins wait, and none is refused`(sources: Int) async {
        let (queue, outcomes) = (LoginQueue(threadCount: 1), Outcomes())
        let gate = await occupy(queue)
        for index in 0..<10_000 {
            queue.submit(request(from: "\(index % sources)", outcomes)) { _ in }
        }
        let refused = outcomes.all.count
        gate.signal()
        await queue.cancelAll()
        #expect(refused == 0)
    }

    @Test func `the credentials of the waiting logins are bounded in size`() async {
        let (queue, outcomes) = (LoginQueue(threadCount: 1), Outcomes())
        let gate = await occupy(queue)
        let password = Secret(String(repeating: "a", count: 1 << 20))
        for _ in 0..<40 { queue.submit(request(password: password, outcomes)) { _ in } }
        let refused = outcomes.all
        gate.signal()
        await queue.cancelAll()
        #expect(refused == [Verdict](repeating: .busy, count: 8))
    }

    @Test func `a flood evicts no login of another class`() async {
        let queue = LoginQueue(threadCount: 1)
        let outcomes = Outcomes()
        let gate = await occupy(queue)
        var admin = request(outcomes)
        admin.loginClass = .clusterAdmin
        queue.submit(admin) { _ in }
        let password = Secret(String(repeating: "a", count: 1 << 20))
        for _ in 0..<40 { queue.submit(request(password: password, Outcomes())) { _ in } }
        let refused = outcomes.all
        gate.signal()
        await queue.cancelAll()
        #expect(refused.isEmpty)
    }

    @Test(arguments: ["root", "staff", "device"])
    func `a login waits for at most one login of each other class`(late: String) async {
        let proof = User.Proof.password(Secret("p"))
        let users = [
            User(name: "root", proof: proof, role: .admin),
            User(name: "staff", proof: proof, role: .operator), User(name: "device", proof: proof),
        ]
        let authenticator = Authenticator(AccessPolicy(users: users))
        let flood: [String] = users.map(\.name.text).filter { $0 != late }
        let names: [String] = (0..<20).map { flood[$0 % 2] } + [late]
        let gate = DispatchSemaphore(value: 0)
        let (finished, continuation) = AsyncStream<String>.makeStream()
        for (source, name) in names.enumerated() {
            var login = Login()
            login.user = ByteString(name)
            authenticator.verify(login, from: "\(source)") { _ in
                gate.wait()
                continuation.yield(name)
            }
        }
        for _ in names { gate.signal() }
        var order: [String] = []
        for await name in finished.prefix(names.count) { order.append(name) }
        // One check may have started before the late login arrived.
        #expect(order.prefix(4).contains(late), "\(order)")
    }

    @Test func `a device does not join the class of an admin with a hashed token`() {
        let hash = PasswordHash.generate().hash
        let policy = AccessPolicy(users: [User(name: "root", proof: .token(hash), role: .admin)])
        var login = Login()
        login.token = Secret("x")
        #expect(LoginClass(of: login, under: policy) == .clusterAdmin)
        login.tokenUser = "device"
        #expect(LoginClass(of: login, under: policy) == .client)
    }

    @Test func `a second thread checks a login while the first is occupied`() async {
        let queue = LoginQueue(threadCount: 2)
        let first = await occupy(queue)
        let second = await occupy(queue)
        first.signal()
        second.signal()
        await queue.cancelAll()
    }

    @Test func `the login of a closed connection is not checked`() async {
        let (queue, outcomes) = (LoginQueue(threadCount: 1), Outcomes())
        queue.submit(request(isWanted: false, outcomes)) { $0.completion(.rejected) }
        let gate = await occupy(queue)
        gate.signal()
        await queue.cancelAll()
        #expect(outcomes.all == [.busy])
    }

    @Test func `if all sources have one login, the oldest one is evicted`() {
        var queue = FairQueue<Int>(capacity: 3)
        var (evicted, served) = ([Int](), [Int]())
        for number in 0..<5 {
            if let old = queue.append(number, from: "\(number)") { evicted.append(old) }
        }
        while let next = queue.popFirst() { served.append(next) }
        #expect(evicted == [0, 1] && served == [2, 3, 4])
    }
}
