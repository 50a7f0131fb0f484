//! Policies.

use ticketrail_proto::v1::*;

use super::Asking;

impl Asking {
    pub(super) async fn policies(&mut self) {
        let mut topology = self.clients.topology.clone();
        let policy = with!(Policy {
            name: &self.name,
            pattern: "^nothing$"
        });
        let set = with!(SetPolicyRequest {
            policy: policy.clone()
        });
        self.expect(5, "a policy", topology.set_policy(set).await);
        let apply = with!(ApplyTopologyRequest {
            topology: with!(Topology { policies: [policy] })
        });
        self.expect(5, "a policy", topology.apply_topology(apply).await);
        let list = ListPoliciesRequest::default();
        self.expect(5, "a policy", topology.list_policies(list).await);
        let delete = with!(DeletePolicyRequest { name: &self.name });
        self.expect(5, "a policy", topology.delete_policy(delete).await);
    }
}
