using System.Net;
using System.Security.Cryptography;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>Snapshots in S3-compatible storage, whose signatures a stand-in checks.</summary>
public class S3TargetTests
{
    private const string First = "0-20270101T000000Z.snapshot";
    private const string Second = "0-20270102T000000Z.snapshot";

    [Fact]
    public async Task Snapshots_of_any_size_are_written_listed_read_and_removed()
    {
        await using var service = new S3StandIn();
        using var target = Open(service, S3StandIn.Secret);
        var large = RandomNumberGenerator.GetBytes(2500);
        await WriteAsync(target, First, [1, 2, 3]);
        await WriteAsync(target, Second, large);
        service.Objects["backups/of us/notes.txt"] = [1];

        Assert.Equal([new StoredSnapshot(First, 3), new StoredSnapshot(Second, 2500)], await target.ListAsync(Cancelled));
        await using (var stream = await target.OpenAsync(Second, Cancelled))
        {
            using var read = new MemoryStream();
            await stream.CopyToAsync(read, Cancelled);
            Assert.Equal(large, read.ToArray());
        }

        await target.DeleteAsync(First, Cancelled);
        Assert.Equal(Second, Assert.Single(await target.ListAsync(Cancelled)).Name);
        Assert.Equal(0, service.Pending);
    }

    [Fact]
    public async Task One_that_is_not_finished_never_appears_and_leaves_no_parts()
    {
        await using var service = new S3StandIn();
        using var target = Open(service, S3StandIn.Secret);

        await Assert.ThrowsAsync<IOException>(() => target.WriteAsync(
            First,
            async (stream, stop) =>
            {
                await stream.WriteAsync(new byte[2500], stop);
                throw new IOException("The disk is broken");
            },
            Cancelled));

        Assert.Equal((0, 0), (service.Objects.Count, service.Pending));
    }

    [Fact]
    public async Task A_service_that_is_busy_is_asked_again_and_one_that_refuses_says_why()
    {
        await using var service = new S3StandIn { Failures = 1 };
        using var target = Open(service, S3StandIn.Secret);
        await WriteAsync(target, First, [1]);
        Assert.Single(service.Objects);

        using var stranger = Open(service, "wrong");
        var failure = await Assert.ThrowsAsync<SnapshotException>(() => stranger.ListAsync(Cancelled));
        Assert.Contains("signature does not match", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Requests_go_through_the_proxy_of_the_machines_settings()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        await using var proxy = new StubProxy("<ListBucketResult/>");
        using var folder = new TempDirectory();
        var directory = new MachineDirectory(folder.Path);
        new MachineConfig { Name = "a", AdvertiseAddress = IPAddress.Loopback, HttpProxy = proxy.Url }.Save(directory);
        File.WriteAllText(folder[S3Target.CredentialsFile], "AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\n");
        using var target = S3Target.Open(directory, "s3://backups?endpoint=http://s3.invalid", TimeProvider.System);

        Assert.Empty(await target.ListAsync(Cancelled));
        await WriteAsync(target, First, [1, 2, 3]);

        Assert.Equal($"PUT http://s3.invalid/backups/{First}", proxy.Requests.Last());
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private static S3Target Open(S3StandIn service, string secret) => S3Target.Open(
        $"s3://backups/of%20us?endpoint={Uri.EscapeDataString(service.Endpoint.ToString())}&region=eu-1", new S3Credentials(S3StandIn.KeyId, secret, null), TimeProvider.System, partLength: 1000);

    private static Task WriteAsync(S3Target target, string name, byte[] content) => target.WriteAsync(name, (stream, stop) => stream.WriteAsync(content, stop).AsTask(), Cancelled);
}
