namespace Trireme.Cluster.Daemons;

/// <summary>Enables, stops and deletes this machine's daemons.</summary>
internal sealed class LocalDaemons(CephDirectory directory, IDaemonSupervisor supervisor)
{
    /// <summary>Writes a file durably, unless it has this content already.</summary>
    /// <returns>Whether it was written.</returns>
    public static bool EnsureFile(string path, string content)
    {
        var differs = !File.Exists(path) || File.ReadAllText(path) != content;
        if (differs)
        {
            PrivateFile.Write(path, content, durable: true);
        }

        return differs;
    }

    public static bool EnsureKeyring(string path, string entity, string key) =>
        EnsureFile(path, $"[{entity}]\nkey = {key}\n");

    public static void DeleteDirectory(string path)
    {
        if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
    }

    public Task EnableAsync(CephDaemon daemon, CancellationToken cancellationToken) =>
        EnsureFile(daemon.MarkerIn(directory), "") ? supervisor.SyncAsync(cancellationToken) : Task.CompletedTask;

    public async Task StopAsync(CephDaemon daemon, CancellationToken cancellationToken)
    {
        if (Directory.Exists(daemon.DataIn(directory)))
        {
            File.Delete(daemon.MarkerIn(directory));
            await supervisor.SyncAsync(cancellationToken);
        }
    }

    public async Task DeleteAsync(CephDaemon daemon, CancellationToken cancellationToken)
    {
        await StopAsync(daemon, cancellationToken);
        DeleteDirectory(daemon.DataIn(directory));
    }
}
