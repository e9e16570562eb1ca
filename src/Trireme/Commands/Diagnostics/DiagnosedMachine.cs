using Trireme.Cluster;
using Trireme.Cluster.Diagnostics;
using Trireme.Primitives;

namespace Trireme.Commands.Diagnostics;

/// <summary>The machine on which a diagnostic command runs. Its configuration may be what is broken.</summary>
internal static class DiagnosedMachine
{
    /// <exception cref="PhaseException">The directory is not a machine's, or cannot be read.</exception>
    public static string NameOf(MachineDirectory directory)
    {
        if (!Directory.Exists(directory.Logs) && !File.Exists(directory.Config))
        {
            throw new PhaseException($"No machine found in {directory.Root}: run as root, or use --data-dir");
        }

        try
        {
            return MachineOptions.LoadConfig(directory).Name;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return Environment.MachineName.ToLowerInvariant();
        }
    }

    /// <exception cref="PhaseException">The machine is not a server.</exception>
    public static async Task<IReadOnlyList<KnownMachine>> ListClusterAsync(
        MachineDirectory directory,
        CancellationToken cancellationToken
    )
    {
        var config = MachineOptions.LoadServer(directory);
        using var client = KnownMachine.CreateAdminClient(directory, config, MachineClock.Time);
        return await KnownMachine.ListAsync(directory, config, client, MachineClock.Time, cancellationToken);
    }
}
