/// A target of `./dev fuzz`, whose inputs are in `Tests/Simulator/WiberFuzzTests/Corpus/NAME.corpus`.
package enum FuzzTarget: String, CaseIterable, Sendable {
    case nats
    case peer
    case nkey
    case permissions
    case config
    case node
    case snapshot
    case accounts
    case leaf
    case mqtt
    case http
    case imports
    case index
    case sqs
    case sqsNode = "sqsnode"
    case signature

    /// Passes an input to the target's probe, and traps if a property fails.
    package func check(_ bytes: UnsafeRawBufferPointer) {
        switch self {
        case .nats: Probe.check(bytes)
        case .peer: PeerFrameProbe.check(bytes)
        case .nkey: NKeyProbe.check(bytes)
        case .permissions: PermissionsProbe.check(bytes)
        case .config: ConfigurationProbe.check(bytes)
        case .node: NodeProbe.check(bytes)
        case .snapshot: SnapshotProbe.check(bytes)
        case .accounts: AccountProbe.check(bytes)
        case .leaf: LeafProbe.check(bytes)
        case .mqtt: MQTTProbe.check(bytes)
        case .http: HTTPProbe.check(bytes)
        case .imports: ImportProbe.check(bytes)
        case .index: IndexFileProbe.check(bytes)
        case .sqs: SQSProbe.check(bytes)
        case .sqsNode: SQSNodeProbe.check(bytes)
        case .signature: SignatureProbe.check(bytes)
        }
    }
}
