using Npgsql;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.Bench.Storage;

/// <summary>A one-replica PostgreSQL StatefulSet, with no annotation or toleration.</summary>
/// <remarks>Databases avoid each other's nodes, so that the failure of one machine always leaves a bystander.</remarks>
internal sealed class Database(BenchLab lab, string name, string storageClass, int nodePort)
{
    public const string Image = "localhost/postgres:dev";

    private const int Port = 5432;

    public string Name => name;

    public bool AvoidsOthers { get; init; } = true;

    /// <summary>Whether its volume is on CephFS.</summary>
    public bool IsShared { get; init; }

    /// <summary>A name of its own, because another database may get this one's former pod IP.</summary>
    public string Table => $"\"{name}\"";

    /// <summary>Deploys an empty database, replacing one that a failed run has left.</summary>
    public async Task DeployAsync(CancellationToken cancellationToken)
    {
        await DeleteAsync(wait: true, cancellationToken);
        await lab.KubectlAsync(["apply", "--validate=false", "-f", "-"], Manifest(), cancellationToken);
        await QueryAsync($"create table if not exists {Table} (id uuid primary key)", cancellationToken);
    }

    public Task DeleteAsync(bool wait, CancellationToken cancellationToken) =>
        lab.KubectlAsync(
            ["delete", "statefulset,service,pvc", "-l", $"app={name}", $"--wait={wait}"],
            null,
            cancellationToken
        );

    public Task RestartAsync(CancellationToken cancellationToken) =>
        lab.KubectlAsync(["delete", "pod", $"{name}-0"], null, cancellationToken);

    public Task<string> ExecAsync(string[] command, CancellationToken cancellationToken) =>
        lab.KubectlAsync(["exec", $"{name}-0", "--", .. command], null, cancellationToken);

    public async Task<Pod> AwaitPodAsync(CancellationToken cancellationToken)
    {
        Pod? ready = null;
        await Wait.UntilAsync(
            $"{name} is ready",
            async () =>
            {
                ready = (await lab.PodsAsync($"app={name}", cancellationToken)).Find(pod => pod.IsReady());
                return ready is not null;
            },
            cancellationToken
        );
        return ready!;
    }

    /// <summary>Runs an idempotent statement until it succeeds, and returns its first value.</summary>
    public async Task<object?> QueryAsync(string sql, CancellationToken cancellationToken)
    {
        object? value = null;
        await Wait.UntilAsync($"{name} answers '{sql}'", TryAsync, cancellationToken);
        return value;

        async Task<bool> TryAsync()
        {
            await using var source = ConnectTo(await AwaitPodAsync(cancellationToken));
            await using var command = source.CreateCommand(sql);
            try
            {
                value = await command.ExecuteScalarAsync(cancellationToken);
                return true;
            }
            catch (Exception error) when (error is NpgsqlException { IsTransient: true } or TimeoutException)
            {
                return false;
            }
        }
    }

    /// <summary>Stays with one pod, and waits through a stall.</summary>
    public static NpgsqlDataSource ConnectTo(Pod pod) => Connect(pod.Status!.PodIP!, Port, timeoutSeconds: 120);

    /// <summary>Follows the Service from a node, and soon gives up a silent connection.</summary>
    public NpgsqlDataSource ConnectThrough(string node) =>
        Connect(lab.Spec.Machine(node).Address, nodePort, timeoutSeconds: 5);

    private static NpgsqlDataSource Connect(string host, int port, int timeoutSeconds) =>
        NpgsqlDataSource.Create(
            new NpgsqlConnectionStringBuilder
            {
                Host = host,
                Port = port,
                Username = "postgres",
                SslMode = SslMode.Disable,
                GssEncryptionMode = GssEncryptionMode.Disable,
                NoResetOnClose = true,
                Timeout = 2,
                CommandTimeout = timeoutSeconds,
                CancellationTimeout = -1,
            }
        );

    private string Manifest() =>
        $$"""
            apiVersion: apps/v1
            kind: StatefulSet
            metadata: { name: {{name}}, labels: { app: {{name}} } }
            spec:
              selector: { matchLabels: { app: {{name}} } }
              template:
                metadata: { labels: { app: {{name}}, bench: storage } }
                spec:
                  securityContext: { fsGroup: 999, fsGroupChangePolicy: OnRootMismatch }
                  affinity:
                    podAntiAffinity:
                      requiredDuringSchedulingIgnoredDuringExecution:
                      - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { bench: {{(
                AvoidsOthers ? "storage" : "none"
            )}} } } }
                  containers:
                  - name: postgres
                    image: {{Image}}
                    env: [{ name: PGDATA, value: /data/postgres }, { name: PGHOST, value: /tmp }]
                    command:
                    - sh
                    - -ec
                    - |
                      if [ ! -e $PGDATA ]; then
                        initdb --auth=trust --data-checksums --no-sync
                        echo 'host all all all trust' >> $PGDATA/pg_hba.conf
                        sync --file-system $PGDATA
                      fi
                      chmod 700 $PGDATA
                      exec postgres -h '*' -k /tmp -c jit=off -c recovery_init_sync_method=syncfs
                    readinessProbe: { tcpSocket: { port: {{Port}} }, periodSeconds: 1 }
                    volumeMounts: [{ name: data, mountPath: /data }]
              volumeClaimTemplates:
              - metadata: { name: data, labels: { app: {{name}} } }
                spec:
                  storageClassName: {{storageClass}}
                  accessModes: [{{(IsShared ? "ReadWriteMany" : "ReadWriteOnce")}}]
                  resources: { requests: { storage: 2Gi } }
            ---
            apiVersion: v1
            kind: Service
            metadata: { name: {{name}}, labels: { app: {{name}} } }
            spec:
              type: NodePort
              selector: { app: {{name}} }
              ports: [{ port: {{Port}}, nodePort: {{nodePort}} }]
            """;
}
