using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

public sealed class MachineDirectoryTests
{
    [Fact]
    public void The_settings_that_snapshots_keep_are_those_that_are_there_with_all_files_of_webhooks()
    {
        using var root = new TempDirectory();
        var directory = new MachineDirectory(root.Path);
        Assert.Empty(directory.ApiServerSettings());

        Directory.CreateDirectory(directory.Webhooks);
        string[] files = [directory.AuthenticationConfig, directory.AuthorizationConfig, directory.TokenWebhook, directory.AuditWebhook, root["webhooks/ca.crt"]];
        Array.ForEach([.. files, directory.Config], file => File.WriteAllText(file, ""));
        Assert.Equivalent(files, directory.ApiServerSettings(), strict: true);
    }
}
