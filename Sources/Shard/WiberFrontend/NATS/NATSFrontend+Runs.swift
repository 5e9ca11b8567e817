import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberSubject

/// Performs pipelined publishes that have the same destination as one run (decision 47).
extension NATSFrontend {
    /// The limits of a run, which bound how far it can exceed the limits of a turn or a client.
    private static let runMax = (count: 256, bytes: 32 << 10, receivers: 16)

    /// Performs the publishes at the start of `bytes` that go where `previous` has just gone.
    ///
    /// - Returns: The number of bytes consumed, which is 0 if the next operation needs its own checks.
    func performRun(
        after previous: NATSPublish,
        in bytes: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> Int {
        guard previous.headers == nil, !client.options.isVerbose, client.session.permit == nil,
            isOrdinary(previous.subject, client)
        else { return 0 }
        let matches = router.hub.match(previous.subject)
        guard matches.queues.isEmpty, matches.plain.count <= Self.runMax.receivers else { return 0 }
        if matches.plain.count == 1, case .topic(let group)? = router.hub[matches.plain[0]]?.target
        {
            guard let slot = groups.slotOfGroup[group] else { return 0 }
            let size = scanRun(bytes, client) {
                $0.subject.isEqual(to: previous.subject)
                    || isOrdinary($0.subject, client)
                        && router.hub.table.onlyMatch($0.subject) == matches.plain[0]
            }
            if size.input > 0 { storeRun(slot, from: client) }
            return size.input
        }
        var receivers: [NATSRouter.RunReceiver] = []
        for id in matches.plain {
            // A client with two subscriptions must get both copies of a message before the next.
            guard let receiver = router.runReceiver(id, of: client),
                !receivers.contains(where: { $0.client === receiver.client })
            else { return 0 }
            receivers.append(receiver)
        }
        let size = scanRun(bytes, client) {
            $0.subject.isEqual(to: previous.subject) && ($0.reply == nil || !receivers.isEmpty)
                && (receivers.count < 2 || $0.payload.count < SharedBytes.lengthMin)
        }
        for receiver in receivers where size.input > 0 {
            router.deliver(run, byteCount: size.payloads, to: receiver)
        }
        return size.input
    }

    private func isOrdinary(_ subject: UnsafeRawBufferPointer, _ client: NATSClient) -> Bool {
        !JetStreamSubject.isJetStream(subject) && !NATSReserved.isSubject(subject)
            && (!client.options.isPedantic || Subject.isLiteral(subject))
    }

    /// Fills ``run`` with the next publishes without headers that `belongs` accepts, and counts them.
    @inline(__always)
    private func scanRun(
        _ bytes: UnsafeRawBufferPointer,
        _ client: NATSClient,
        while belongs: (NATSPublish) -> Bool
    ) -> (input: Int, payloads: Int) {
        let limits = shard.limits.clients
        let countMax = min(
            Self.runMax.count,
            limits.requestsPerConnection - client.acknowledgements.count
        )
        let window = bytes.prefix(min(Self.runMax.bytes, limits.publishBytesPerConnection / 8))
        var (input, payloads) = (0, 0)
        var found: [NATSPublish] = []
        swap(&found, &run)
        found.removeAll(keepingCapacity: true)
        while found.count < countMax,
            case .operation(.publish(let publish), let consumed) = NATSScanner.next(
                in: .init(rebasing: window[input...]),
                takesHeaders: false,
                payloadMax: limits.payloadBytes
            ),
            publish.reply.map(NATSReserved.isReply) != true, belongs(publish)
        {
            found.append(publish)
            input += consumed
            payloads += publish.payload.count
        }
        didReceive(found.count, bytes: payloads, from: client)
        run = found
        return (input, payloads)
    }

    private func storeRun(_ slot: GroupSlot, from client: NATSClient) {
        let group = groups[slot]
        client.acknowledgements.append(
            group.id,
            run,
            withReplies: !group.configuration.stream.sendsNoAcks
        )
        publisher.publish(slot, run, from: client.connection)
        if hasMuchPending(client) { hold(client) }
    }
}
