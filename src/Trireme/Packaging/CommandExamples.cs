using System.CommandLine;

namespace Trireme.Packaging;

/// <summary>A shell command line and what it is for.</summary>
internal sealed record CommandExample(string Purpose, string Line);

/// <summary>The examples of help, man pages and the CLI reference.</summary>
internal static class CommandExamples
{
    private const string Join = "trireme join --server 192.0.2.10:6443 --token TOKEN --ca-cert-hash sha256:HASH";

    public static IReadOnlyList<CommandExample> All { get; } =
    [
        new("Check all hosts and show the plan", "trireme cluster apply -f cluster.yaml --dry-run"),
        new("Create or update the cluster without a prompt", "trireme cluster apply -f cluster.yaml --yes"),
        new(
            "Restore a lost site on bare machines",
            "trireme cluster apply -f cluster.yaml --restore-from s3://backups/prod"
        ),
        new("Describe this server's cluster as a file", "trireme cluster export"),
        new("Also save what a rebuild needs", "trireme cluster export --secrets-dir secrets"),
        new("Create a cluster whose API fails over between servers", "trireme init --virtual-ip 192.0.2.10"),
        new("Preview the setup from a configuration file", "trireme init --config config.yaml --dry-run"),
        new("Add a worker ('token create --print-join-command' prints the values)", Join),
        new("Add a server ('certs upload' prints the token and key)", Join + " --control-plane --certificate-key KEY"),
        new("Check this machine before it joins as a worker", "trireme preflight --role worker"),
        new("Print a join command that is valid for one hour", "trireme token create --ttl 1h --print-join-command"),
        new("See which tokens are valid", "trireme token list"),
        new("Revoke a token by its ID", "trireme token delete abcdef"),
        new("Start a configuration file from the defaults", "trireme config print --defaults > config.yaml"),
        new("Check a file before using it", "trireme config validate config.yaml"),
        new("Print a file in the current format", "trireme config migrate config.yaml"),
        new("Translate the configuration of k3s", "trireme config migrate /etc/rancher/k3s/config.yaml"),
        new("Give an editor the schema of cluster.yaml", "trireme config schema cluster > cluster.schema.json"),
        new("Print the cluster's settings", "trireme config get"),
        new("Change a setting on all machines", "trireme config set maxPods=200"),
        new("Give all servers an audit policy", "trireme config set --from-file auditPolicy=policy.yaml"),
        new("Return a setting to its default", "trireme config unset maxPods"),
        new("Preview the changes in a file", "trireme config apply -f settings.yaml --dry-run"),
        new("Show which machines have the settings", "trireme config status"),
        new("Undo the last change", "trireme config rollback"),
        new("Check files that you placed by hand", "trireme config check"),
        new("Report what would not work", "trireme import --from k3s.yaml --dry-run"),
        new("Copy one namespace", "trireme import --from k3s.yaml -n shop --storage-class longhorn=replicated"),
        new("Move from SQLite to etcd", "trireme migrate --from ./data --virtual-ip 192.0.2.10"),
        new("Preview the demotion of this server", "trireme demote --dry-run"),
        new("Remove this machine, after a confirmation prompt", "trireme reset"),
        new("Show the health of the cluster", "trireme status"),
        new("Follow a failover as it happens", "trireme status --watch"),
        new("Check another cluster from a script", "trireme status --kubeconfig admin.conf -o json"),
        new("Preview a rolling reboot", "trireme reboot --all --dry-run"),
        new("Power off the cluster within three minutes", "trireme shutdown --all --timeout 3m"),
        new("Drain and reboot two machines, one at a time", "trireme reboot server-2 worker-1"),
        new("See which machine is next, and what it waits for", "trireme rollout status"),
        new("Stop before the next machine", "trireme rollout cancel"),
        new("See what happened in the last two hours", "trireme why --since 2h"),
        new("Explain the outages of one workload", "trireme why shop/web"),
        new("Follow this machine's logs", "trireme logs -f"),
        new("Read the last ten minutes of etcd on every machine", "trireme logs etcd --all-machines --since 10m"),
        new("Check that alerts reach their receivers", "trireme notifications test"),
        new("See which alerts are firing", "trireme notifications status"),
        new("Collect logs and state for a bug report", "trireme support-bundle --file support.tar.gz"),
        new("Check whether the cluster can be upgraded", "trireme upgrade plan --release ./release"),
        new("Accept only releases signed with this key", "trireme upgrade trust add release.pub"),
        new("Upgrade one machine at a time", "trireme upgrade apply --release ./release"),
        new("Return to the previous version", "trireme upgrade rollback"),
        new("Show expiry dates", "trireme certs check"),
        new("Renew all certificates of this machine", "trireme certs renew"),
        new("Start a CA rotation", "trireme certs rotate-ca"),
        new("Finish it after replacing all copies of admin.conf", "trireme certs rotate-ca --drop-former"),
        new("Get the token and key for another server", "trireme certs upload"),
        new("Regain access after an RBAC mistake", "trireme certs super-admin"),
        new("Rotate the encryption key", "trireme secrets-encrypt rotate-keys"),
        new("Pause repairs during maintenance", "trireme automation pause --reason maintenance"),
        new("Resume them afterwards", "trireme automation resume"),
        new("Show the settings and unreachable nodes", "trireme failover status"),
        new("Turn them on after an upgrade", "trireme failover enable"),
        new("Turn off rebalancing only", "trireme failover disable --only rebalancing"),
        new("Turn off every setting", "trireme failover disable --all"),
        new("Enable it with a file on each node", "trireme storage enable --size 50Gi"),
        new("Add an empty device", "trireme storage add node-1 --device /dev/sdb"),
        new("Move the data off a disk and remove it", "trireme storage remove node-1 osd.0"),
        new("Show what can still be lost", "trireme storage status"),
        new("Get half an hour to free space", "trireme storage unblock --for 30m"),
        new("List volumes that are newer than a restored snapshot", "trireme storage orphans list"),
        new("Give one a claim", "trireme storage orphans adopt rbd/pvc-1234 --claim shop/data"),
        new("Delete one", "trireme storage orphans delete rbd/pvc-1234"),
        new("Back up one claim", "trireme storage backup create shop/data"),
        new("List its backups", "trireme storage backup list shop/data"),
        new("Check its newest backup", "trireme storage backup verify shop/data"),
        new("Restore it beside the original", "trireme storage backup restore shop/data --into data-copy"),
        new("Refill all volumes after a disaster", "trireme storage backup restore --missing"),
        new("Delete one backup", "trireme storage backup delete 5f0c1e9a7b3d2c48-20260102T030405Z"),
        new("Show the installed versions", "trireme engines list"),
        new("Copy the bundled engines to a directory", "trireme engines download ./engines"),
        new("Install them on another machine", "trireme engines install --from ./engines"),
        new("Reinstall the systemd service", "trireme phase service"),
        new("Show the members, the leader and database sizes", "trireme etcd status"),
        new("Reclaim space when etcd is full", "trireme etcd defrag"),
        new("Remove the member of a lost server", "trireme etcd remove-member server-3"),
        new("Join a cluster that was restored on another server", "trireme etcd join"),
        new("Repair a corrupted member, on its machine", "trireme etcd rejoin"),
        new("Preview a downgrade", "trireme etcd downgrade --dry-run"),
        new("Bring back a namespace with its volumes", "trireme undelete namespace shop"),
        new("Undo 'helm uninstall'", "trireme undelete release shop -n shop"),
        new("Undo 'kubectl delete -f' in a namespace that still exists", "trireme undelete namespace shop --since 10m"),
        new("See what can be undeleted", "trireme trash list"),
        new("Erase a deleted namespace for good", "trireme trash purge -n shop"),
        new("Back up everything now", "trireme backup create"),
        new("List the backups", "trireme backup list"),
        new("Run a drill, and time it", "trireme backup verify --restore"),
        new("Restore a copy of a namespace", "trireme backup restore --namespace shop --into shop-copy"),
        new(
            "Move a claim to replicated storage",
            "trireme backup restore --claim shop/data --storage-class replicated --replace"
        ),
        new("Take a snapshot and test that it restores", "trireme snapshot save --prove"),
        new("Back up to S3", "trireme snapshot save --to s3://backups/prod"),
        new("List the snapshots in a bucket", "trireme snapshot list --from s3://backups/prod"),
        new("Test a restore without affecting the cluster", "trireme snapshot verify latest --restore"),
        new("See which snapshots would be deleted", "trireme snapshot prune --dry-run"),
        new("Print the recovery key", "trireme snapshot key"),
        new("Get a plain etcd database", "trireme snapshot extract latest etcd.db"),
        new("Roll a running cluster back, discarding later writes", "trireme restore latest --replace"),
        new(
            "Restore on a new machine after all servers were lost",
            "trireme restore --from s3://backups/prod --recovery-key KEY"
        ),
        new("Preview the recovery, on the surviving server", "trireme recover --from-survivor --dry-run"),
        new("Recover once the other servers are powered off", "trireme recover --from-survivor --others-are-gone"),
        new("Replace a lost machine, from a healthy server", "trireme replace server-3"),
        new("Check the current cluster", "trireme check"),
        new("Check manifests in CI", "trireme check -f manifests/ --fail-on critical -o sarif"),
        new("Check a rendered Helm chart", "helm template ./chart | trireme check -f -"),
        new("Explain a rule", "trireme check rules single-replica"),
        new("Compare topologies for six machines", "trireme advise --machines 6 --zones 2"),
        new("View the cluster of a kubeconfig context", "trireme ui --context prod"),
        new("List the faults that this cluster supports", "trireme chaos faults"),
        new("Preview a random plan", "trireme chaos plan --seed 7 --for 10m"),
        new("Run it in the default lab", "trireme chaos run --seed 7 --for 10m --name default"),
        new("Make the disk and the runtime of a lab node hang", "trireme chaos matrix disk-hung,runtime-hung"),
        new("Run the default scenario and save the report", "trireme load run -o json > large.json"),
        new("Compare two cluster sizes", "trireme load draw small.json large.json"),
        new("Start three servers and a demo workload (as root)", "trireme up --demo"),
        new("Rehearse a cluster file", "trireme up -f cluster.yaml"),
        new("Simulate 100 nodes without root", "trireme up --name sim --simulate-nodes 100"),
        new("Remove the lab named sim", "trireme down --name sim"),
        new("Point kubectl at the lab", "export KUBECONFIG=$(trireme kubeconfig)"),
        new("List the machines", "trireme lab list"),
        new("Crash one etcd member", "trireme lab kill server-1 etcd"),
        new("Partition two servers", "trireme lab cut server-1 server-2"),
        new("Reconnect them", "trireme lab heal server-1 server-2"),
        new("Simulate a power failure", "trireme lab poweroff server-2"),
        new("Run a command on a machine", "trireme lab exec server-1 -- ip address"),
        new("Run a control plane for development", "trireme server --data-dir ./data"),
        new("Print a software bill of materials", "trireme version -o cyclonedx"),
        new("Enable completion in this shell", "source <(trireme completion bash)"),
    ];

    /// <summary>Returns the examples that run the command or one of its subcommands. The root has none.</summary>
    public static CommandExample[] Of(Command command)
    {
        if (!command.Parents.Any())
        {
            return [];
        }

        var name = command.FullName();
        return
        [
            .. All.Where(example => $"{example.Line.TrimEnd(')')} ".Contains($"{name} ", StringComparison.Ordinal)),
        ];
    }
}
