using System.Runtime.InteropServices;
using Trireme.Ceph;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Controllers;

/// <summary>A real Ceph client that stands in for a node's mount.</summary>
internal sealed class CephWriter(CephClient client, string address) : IDisposable
{
    public string Address => address;

    public static async Task<CephClient> ConnectAsync()
    {
        var ceph = await TestCeph.GetAsync();
        return new CephClient(new(ceph.ConfigFile, "client.admin", ceph.AdminKeyring)) { Timeout = Eventually.Limit };
    }

    public static async Task<CephWriter> OpenAsync()
    {
        var client = await ConnectAsync();
        return new CephWriter(client, await client.CallAsync(AddressOf, TestContext.Current.CancellationToken));
    }

    /// <summary>Returns false if the OSD refuses the write. The writer cannot be used after that.</summary>
    public Task<bool> WriteAsync() =>
        client
            .CallAsync(
                connection =>
                    connection.InPool(TestCeph.Pool, pool =>
                        pool.CompareAndSwap(TestCeph.UniqueName("write"), null, [1])
                    ),
                TestContext.Current.CancellationToken
            )
            .IgnoreAsync(CephException.Blocklisted);

    public void Dispose() => client.Dispose();

    private static string AddressOf(RadosConnection connection)
    {
        Assert.Equal(0, GetAddresses(connection, out var text));
        return Marshal.PtrToStringUTF8(text)!;
    }

    [DllImport("librados.so.2", EntryPoint = "rados_getaddrs")]
    private static extern int GetAddresses(RadosConnection connection, out nint text);
}
