import WiberBase
import WiberNode
import WiberRaft

/// Predicts which machines the cluster accepts as members
/// (docs/design/membership.md#cluster-formation).
extension World {
    /// Whether a machine returned with an empty disk after the cluster had registered its old one.
    ///
    /// The cluster refuses it until the node is replaced.
    func isForeign(_ machineIndex: Int) -> Bool {
        guard let own = machines[machineIndex].core?.inspector.storeID,
            machines[machineIndex].id != .zero
        else {
            return false
        }
        let id = machines[machineIndex].id
        return machines.contains { machine in
            guard let named = machine.core?.inspector.storesInLog?[id] else { return false }
            return named != .zero && named != own
        }
    }

    /// Whether these machines can elect a meta leader among themselves.
    ///
    /// One of them must have a log that is at least as up to date as those of a quorum, and that
    /// names the stores of that quorum.
    func canElect(_ machineIndexes: [Int]) -> Bool {
        let isFormed = machines.contains { $0.core?.inspector.isFormed == true }
        let mayForm = settings.mayForm(among: machineIndexes.count, machines)
        return machineIndexes.contains { candidate in
            guard let core = machines[candidate].core, let own = core.inspector.view(.meta) else {
                return false
            }
            guard let stores = core.inspector.storesInLog else { return !isFormed && mayForm }
            let voters = machineIndexes.filter { machineIndex in
                guard let core = machines[machineIndex].core, let view = core.inspector.view(.meta)
                else {
                    return false
                }
                return stores[machines[machineIndex].id] == core.inspector.storeID
                    && (view.last.term, view.last.index) <= (own.last.term, own.last.index)
            }
            let ids = voters.map { machines[$0].id }
            return voters.contains(candidate)
                && own.configuration.isQuorum { ids.contains($0.node) }
        }
    }
}

extension Settings {
    /// Whether `present` founders without a `form` entry are certain to form a cluster.
    fileprivate func mayForm(among present: Int, _ machines: [Machine]) -> Bool {
        forcesBootstrap
            || present >= nodes && machines.allSatisfy { $0.core?.inspector.storesInLog == nil }
    }
}
