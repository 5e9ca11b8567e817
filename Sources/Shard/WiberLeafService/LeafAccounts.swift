import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberPeerProtocol
import WiberShardContext

/// The state that leaf node connections need for each account.
final class LeafAccounts: InterestObserver {
    /// The start of the private subjects with which nodes tell each other their leaf node ports.
    static let addressPrefix = Array("\(NATSReserved.privatePrefix)LEAF.PORT.".utf8)

    /// The state of one account.
    final class Account {
        let interest: LeafInterest
        /// The subjects that this node answers or maps without a subscription.
        var served: [Interest] = []
        var replies = ConsumerReplies()
        /// Whether this node has subscribed to its subject for detecting loops.
        var detectsLoops = false

        init(_ work: WorkMeter) { interest = LeafInterest(work) }
    }

    /// The `host:port` of the other nodes' leaf node ports.
    private(set) var peerAddresses: [String] = []

    private let work: WorkMeter
    private var accounts: [AccountName: Account] = [:]
    private var imports: ImportedInterest

    init(_ work: WorkMeter, imports links: [AccountLink]) {
        self.work = work
        imports = ImportedInterest(links)
    }

    subscript(name: AccountName) -> Account {
        if let account = accounts[name] { return account }
        let account = Account(work)
        accounts[name] = account
        return account
    }

    /// The accounts that have had a connection, ordered by name.
    var linked: [AccountName] { accounts.filter(\.value.detectsLoops).keys.sorted() }

    func record(_ interest: Interest, from origin: LeafOrigin?, isOfNode: Bool, change: Int) {
        guard interest.isPrivate else {
            self[interest.account].interest.record(interest, from: origin, change: change)
            return record(interest, through: imports, change: change)
        }
        guard isOfNode, interest.subject.starts(with: Self.addressPrefix)
        else { return }
        let address = String(decoding: interest.subject[Self.addressPrefix.count...], as: UTF8.self)
        if change > 0 {
            peerAddresses.append(address)
        } else if let index = peerAddresses.firstIndex(of: address) {
            peerAddresses.remove(at: index)
        }
    }

    /// Moves the interest of importers from the previous imports to those that are now in force.
    func reload(imports links: [AccountLink], _ routing: SubjectRouting) {
        let (old, new) = (imports, ImportedInterest(links))
        guard new != old else { return }
        imports = new
        routing.forEachInterest { interest, weight in
            guard !interest.isPrivate else { return }
            record(interest, through: new, change: weight)
            record(interest, through: old, change: -weight)
        }
    }

    private func record(_ interest: Interest, through imports: ImportedInterest, change: Int) {
        for exported in imports.sources(of: interest, work) {
            self[exported.account].interest.record(exported, from: nil, change: change)
        }
    }
}
