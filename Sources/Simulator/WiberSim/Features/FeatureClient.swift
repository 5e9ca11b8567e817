import WiberBase

/// A NATS client of the scenario `features`, which uses delays, schedules, batches and counters.
final class FeatureClient {
    private static let second: UInt64 = 1_000_000_000

    private let session: NATSSession
    private let checker: FeatureChecker
    private var random: RandomSource

    init(name: String, in world: World) {
        checker = world.checker.features
        random = RandomSource(seed: world.random.next())
        session = NATSSession(name: name, seed: random.next())
    }

    /// Schedules the next random action, which keeps the client alive for late replies.
    func live(_ world: World) {
        world.after(random.draw(1_000_000...500_000_000)) { [self] world in
            live(world)
            guard !world.areFaultsOver else { return }
            if session.isOpen { act(world) } else { session.connect(world) }
        }
    }

    private func act(_ world: World) {
        switch random.draw(0...99) {
        case 0...19: delay(replacing: nil, world)
        case 20...29: schedule(world)
        case 30...44: withdraw(world)
        case 45...64: publishAtomically(world)
        case 65...84: for _ in 0..<random.draw(1...3) { increment(world) }
        case 85...96: beginIngest(world)
        default: session.disconnect(world)
        }
    }

    private func mark(_ feature: FeatureChecker.Feature, _ id: Int, _ number: Int = 0) -> String {
        "Test: \(feature) \(id) \(number)"
    }

    private func payload() -> [UInt8] { Array("\(random.next())".utf8) }

    // MARK: Timers

    private func delay(replacing replaced: Int?, _ world: World) {
        let milliseconds = random.draw(1...5_000)
        var timer = TimerChecker.Timer(isSchedule: false, due: world.now + milliseconds * 1_000_000)
        timer.replaced = replaced
        let text = random.chance(perMille: 700) ? "\(milliseconds)ms" : Self.text(of: timer.due)
        var headers = ["Wiber-Delay: \(text)"]
        if let sequence = replaced.flatMap({ checker.timers.all[$0].sequence }) {
            headers.append("Wiber-Replaces: \(sequence)")
        }
        publish(timer, to: "jobs.later", headers, world)
    }

    private func schedule(_ world: World) {
        let period = random.chance(perMille: 250) ? random.draw(1...2) : nil
        let wait = period == nil ? random.draw(0...5 * Self.second) : 0
        var timer = TimerChecker.Timer(isSchedule: true, due: world.now + wait)
        timer.period = period.map { $0 * Self.second }
        // The TTL ends a schedule that repeats, so that the log comes to rest.
        let headers =
            period.map { ["Nats-Schedule: @every \($0)s", "Nats-TTL: 8s"] }
            ?? ["Nats-Schedule: @at \(Self.text(of: timer.due))"]
        let subject = "jobs.plan.\(checker.timers.all.count)"
        publish(timer, to: subject, headers + ["Nats-Schedule-Target: jobs.run"], world)
    }

    private static func text(of time: UInt64) -> String {
        Timestamp(MachineClock.epoch + time).rfc3339
    }

    private func publish(
        _ timer: TimerChecker.Timer,
        to subject: String,
        _ headers: [String],
        _ world: World
    ) {
        let (timers, id) = (checker.timers, checker.timers.add(timer))
        session.request(subject, payload(), headers: headers + [mark(.timer, id)], world) {
            timers.published(id, $0, $1)
        }
    }

    /// Cancels or reschedules a recent timer of any client, often just when it is due.
    private func withdraw(_ world: World) {
        let timers = checker.timers
        guard let id = random.pick(Array(timers.all.indices.suffix(12))),
            let sequence = timers.all[id].sequence
        else { return }
        let timer = timers.all[id]
        let time = random.chance(perMille: 500) ? timer.due - random.draw(0...20_000_000) : 0
        world.at(time) { [self] world in
            guard session.isOpen, !world.areFaultsOver else { return }
            guard timer.isSchedule || random.chance(perMille: 500) else {
                return delay(replacing: id, world)
            }
            let topic = timer.isSchedule ? FeatureChecker.jobs : FeatureChecker.queue
            let json = Array(#"{"seq":\#(sequence),"no_erase":true}"#.utf8)
            timers.willCancel(id)
            session.request("$JS.API.STREAM.MSG.DELETE.\(topic)", json, world) {
                timers.cancelled(id, $0, $1)
            }
        }
    }

    // MARK: Atomic batches and counters

    /// Publishes increments or conditional messages, and sometimes leaves one of them out.
    private func publishAtomically(_ world: World) {
        let (batches, count) = (checker.batches, Int(random.draw(1...5)))
        let missing = random.chance(perMille: 100) ? Int(random.draw(1...UInt64(count))) : nil
        let id = batches.add(count: count, isComplete: missing == nil)
        let (isCounter, firstKey) = (random.chance(perMille: 300), random.index(below: 8))
        let hasEndMessage = random.chance(perMille: 200)
        for number in 1...count + (hasEndMessage ? 1 : 0) where number != missing {
            let subject = isCounter ? counterSubject() : "jobs.key.\((firstKey + number) % 8)"
            var headers = [
                mark(.atomic, id, number), "Nats-Batch-Id: \(id)", "Nats-Batch-Sequence: \(number)",
            ]
            if isCounter {
                headers.append(incrementHeader())
            } else if random.chance(perMille: 300) {
                let last = batches.lastSequences[subject] ?? 0
                headers += [
                    "Nats-Expected-Last-Subject-Sequence: \(last)", "Test-Expected: \(last)",
                ]
            }
            let payload = isCounter ? [] : payload()
            guard number == count + (hasEndMessage ? 1 : 0) else {
                session.publish(subject, payload, headers: headers, world)
                continue
            }
            headers.append("Nats-Batch-Commit: \(hasEndMessage ? "eob" : "1")")
            session.request(subject, payload, headers: headers, world) {
                batches.published(id, $0, $1)
            }
        }
    }

    private func increment(_ world: World) {
        let (counters, id) = (checker.counters, checker.counters.add())
        let headers = [mark(.counter, id), incrementHeader()]
        session.request(counterSubject(), [], headers: headers, world) {
            counters.published(id, $0, $1)
        }
    }

    /// The last subject is rare, so that its value must often be read from disk.
    private func counterSubject() -> String {
        "counts.\(random.chance(perMille: 50) ? 2 : random.draw(0...1))"
    }

    private func incrementHeader() -> String { "Nats-Incr: \(random.draw(within: 1_000))" }

    // MARK: Fast ingest

    /// Sends a batch in bursts, without waiting for acknowledgements, and sometimes with gaps.
    private func beginIngest(_ world: World) {
        let (ingests, isStrict) = (checker.ingests, random.chance(perMille: 500))
        let (id, count) = (ingests.add(isStrict: isStrict), Int(random.draw(2...24)))
        session.subscribe("fast.\(id).>", world) { ingests.received($0, for: id, $1) }
        let prefix = "fast.\(id).\(random.draw(1...4)).\(isStrict ? "fail" : "ok")"
        var time = world.now
        for number in 1...count where number == 1 || !random.chance(perMille: 30) {
            if number > 1, random.chance(perMille: 300) { time += random.draw(0...400_000_000) }
            // The operations are start, append, commit, and end without a message.
            let operation = number == 1 ? 0 : number < count ? 1 : random.draw(2...3)
            time += 1
            world.at(time) { [self] world in
                guard session.isOpen else { return }
                let reply = "\(prefix).\(number).\(operation).$FI"
                let headers = [mark(.ingest, id, number)]
                session.publish("jobs.fast", payload(), reply: reply, headers: headers, world)
            }
        }
    }
}
