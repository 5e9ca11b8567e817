import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

extension World {
    func releaseDisk(_ machineIndex: Int) {
        machines[machineIndex].isDiskHung = false
        let jobs = machines[machineIndex].hungJobs
        machines[machineIndex].hungJobs = []
        for job in jobs { job(self) }
    }
}
