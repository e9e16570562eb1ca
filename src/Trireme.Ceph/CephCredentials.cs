namespace Trireme.Ceph;

/// <summary>How to reach Ceph. The files are read for each new connection.</summary>
/// <param name="ConfigFile">The path of ceph.conf.</param>
/// <param name="User">The full cephx name, such as client.admin.</param>
/// <param name="KeyringFile">The path of that user's keyring.</param>
public sealed record CephCredentials(string ConfigFile, string User, string KeyringFile)
{
    /// <summary>The same as arguments for Ceph's programs.</summary>
    public string[] Arguments => ["--conf", ConfigFile, "--name", User, "--keyring", KeyringFile];
}
