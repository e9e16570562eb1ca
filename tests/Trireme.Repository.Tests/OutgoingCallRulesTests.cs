using System.Text.RegularExpressions;

namespace Trireme.Repository.Tests;

/// <summary>Rules against library defaults that hang or misroute a call.</summary>
public partial class OutgoingCallRulesTests
{
    [Fact]
    public void Commands_run_through_the_process_runner()
    {
        string[] allowed =
        [
            "ChildProcess.cs",
            "Failpoints.cs", // suspends the process that would measure the deadline
            "LoopbackStore.cs", // an etcd that runs until it is disposed
            "MachineControl.cs", // the user's interactive command
            "ProcessLauncher.cs", // supervised components
            "SyscallTrap.cs", // a tracer that runs until it is disposed
        ];

        Assert.Equal(allowed, FilesWhere(ProcessStart().IsMatch));
    }

    /// <summary>By default .NET sends even requests for 127.0.0.1 to the proxy in <c>http_proxy</c>.</summary>
    [Fact]
    public void Every_http_client_states_whether_it_uses_a_proxy()
    {
        Assert.Empty(FilesWhere(DefaultHandler().IsMatch));
        Assert.Empty(FilesWhere(text => NewHandler().Count(text) > text.AsSpan().Count("UseProxy = ")));
    }

    /// <summary>Cluster traffic uses no proxy. ConnectionPool takes one only from a user's kubeconfig.</summary>
    [Theory]
    [InlineData(@"\bUseProxy = (?!false)", "ConnectionPool.cs", "OutboundProxy.cs")]
    [InlineData(@"[pP]roxy\b[^;]*\.Configure\(", "HttpChannel.cs", "IssuerKeys.cs", "S3Target.cs")]
    [InlineData(@"[pP]roxy\b[^;]*\.Variables\(", "MachineComponents.cs", "SupervisorHost.FloatingIp.cs")]
    [InlineData(@"ClientWebSocket|DefaultProxy|WebRequest\b|AddHttpClient|AmazonS3Client", "S3Client.cs")]
    public void Only_clients_of_outside_services_can_use_a_proxy(string pattern, params string[] allowed) =>
        Assert.Equal(allowed, FilesWhere(text => Regex.IsMatch(text, pattern)));

    /// <summary>PatternTests tries the generated patterns. Those that are made at run time need a limit.</summary>
    [Fact]
    public void Patterns_that_are_made_at_run_time_are_linear_or_have_a_timeout()
    {
        string[] allowed = ["RewriteReader.cs"]; // copies the options of a pattern that is linear

        Assert.Equal(allowed, FilesWhere(UnlimitedPattern().IsMatch));
    }

    private static string[] FilesWhere(Func<string, bool> matches) =>
        [
            .. Checkout
                .Sources("src")
                .Where(file => matches(File.ReadAllText(file)))
                .Select(file => Path.GetFileName(file))
                .Order(StringComparer.Ordinal),
        ];

    [GeneratedRegex(
        @"(new Regex|(?<![.\w])Regex\.(IsMatch|Match|Matches|Replace|Split|Count))\((?![^;]*(NonBacktracking|TimeSpan|Timeout))"
    )]
    private static partial Regex UnlimitedPattern();

    [GeneratedRegex(@"\bProcess\.Start\(|\b(Process)?StartInfo\b")]
    private static partial Regex ProcessStart();

    [GeneratedRegex(@"new HttpClient\s*(\(\)|\{)|HttpClient \w+ = new\(\)|ForAddress\((?![^;]*HttpHandler)")]
    private static partial Regex DefaultHandler();

    [GeneratedRegex(@"new (SocketsHttp|HttpClient)Handler\b|(SocketsHttp|HttpClient)Handler \w+(\(\))? =>? new\(")]
    private static partial Regex NewHandler();
}
