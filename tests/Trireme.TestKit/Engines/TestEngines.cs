using Trireme.Cluster.Engines;

namespace Trireme.TestKit.Engines;

/// <summary>The engines that tests run on: those that users get, installed by the first test that wants one.</summary>
public static class TestEngines
{
    private static readonly Lock s_lock = new();
    private static Task<EngineChoice>? s_installation;

    /// <summary>The engines of this host.</summary>
    public static Task<EngineChoice> GetAsync()
    {
        lock (s_lock)
        {
            return s_installation ??= InstallAsync();
        }
    }

    private static async Task<EngineChoice> InstallAsync()
    {
        var folder = EngineFolder.Default();
        var provision = new EngineProvision(null, folder, [Engine.Etcd], MayInstall: Environment.IsPrivilegedProcess)
        {
            // ./test builds artifacts/trireme-engines, and tests run in artifacts/bin/PROJECT/debug.
            FindBundle = () => EngineBundle.Beside(Path.Combine(AppContext.BaseDirectory, "../../../trireme/trireme")),
        };
        await provision.RunAsync(TimeProvider.System, static _ => { }, CancellationToken.None);
        return new EngineChoice(null, folder);
    }
}
