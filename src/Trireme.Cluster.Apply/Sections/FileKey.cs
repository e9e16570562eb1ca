using System.Security.Cryptography;
using System.Text;

namespace Trireme.Cluster.Sections;

/// <summary>
/// Every value of a cluster file has a key of the form <c>PATH[/ENTRY][@HOST]</c>, such as <c>maxPods@worker-1</c> or
/// <c>dns.custom/corp.server</c>. An empty value stands for the default.
/// </summary>
internal static class FileKey
{
    public static string Of(string path, string entry, string? host) =>
        path + (entry.Length > 0 ? $"/{entry}" : "") + (host is null ? "" : $"@{host}");

    public static string? HostOf(string key) => key.LastIndexOf('@') is >= 0 and var at ? key[(at + 1)..] : null;

    public static string WithoutHost(string key) => key.LastIndexOf('@') is >= 0 and var at ? key[..at] : key;

    public static string Digest(string value) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(value)));
}
