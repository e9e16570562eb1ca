using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Net.Http.Headers;
using Trireme.Ingress.Routing;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>What clients get from backends that bend or break HTTP/1.1. It shows when an update of YARP or .NET changes that.</summary>
public sealed class ForwardingTests
{
    private const string Ok = "HTTP/1.1 200 OK\r\n";
    private const string Sized = "Content-Length: 2\r\n\r\nhi";
    private const string Chunked = "Transfer-Encoding: chunked\r\n\r\n";
    private const string Chunks = "1\r\nh\r\n1\r\ni\r\n0\r\n\r\n";
    private const string HopByHop =
        "ALPN: a\r\nAlt-Svc: a\r\nClose: a\r\nConnection: X-Hop\r\nX-Hop: a\r\nHTTP2-Settings: a\r\nKeep-Alive: a\r\n"
        + "Proxy-Authenticate: a\r\nProxy-Authentication-Info: a\r\nProxy-Authorization: a\r\nProxy-Connection: a\r\n"
        + "Proxy-Features: a\r\nProxy-Instruction: a\r\nSecurity-Scheme: a\r\nUpgrade-Insecure-Requests: 1\r\n";

    private static readonly string s_large = string.Join(',', Enumerable.Range(0, 200_000));

    private static readonly Dictionary<string, Case> s_reusable = new()
    {
        ["length"] = new(Ok + Sized),
        ["empty"] = new(Ok + "Content-Length: 0\r\n\r\n", "200"),
        ["large"] = new($"{Ok}Content-Length: {s_large.Length}\r\n\r\n{s_large}", "200 " + s_large),

        // Blank pages: https://github.com/traefik/traefik/issues/11507
        ["chunks"] = new(Ok + Chunked + Chunks),
        ["many chunks"] = new(
            $"{Ok}{Chunked}{string.Concat(s_large.Chunk(1003).Select(Chunk))}0\r\n\r\n",
            "200 " + s_large
        ),
        ["chunk extension"] = new(Ok + Chunked + "002 ;a=b\r\nhi\r\n0;c\r\n\r\n"),
        ["every known header"] = new(Ok + KnownFields() + Sized),
        ["every known trailer"] = new($"{Ok}{Chunked}2\r\nhi\r\n0\r\n{KnownFields()}\r\n"),
        ["trailers"] = new(Ok + Chunked + "2\r\nhi\r\n0\r\nA: 1\r\nA: 2\r\nSet-Cookie: a\r\nContent-Length: 9\r\n\r\n"),

        // HEAD requests that hang: https://github.com/traefik/traefik/issues/11407
        ["HEAD with a length"] = new(Ok + "Content-Length: 2\r\n\r\n", "200", "HEAD"),
        ["HEAD with chunks"] = new(Ok + Chunked, "200", "HEAD"),
        ["HEAD with neither"] = new("HTTP/1.1 401 Unauthorized\r\n\r\n", "401", "HEAD"),
        ["interim"] = new("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\nLink: a\r\n\r\n" + Ok + Sized),
        ["204"] = new("HTTP/1.1 204 No Content\r\nContent-Length: 0\r\n\r\n", "204"),
        ["205"] = new("HTTP/1.1 205 Reset Content\r\nContent-Length: 0\r\n\r\n", "205"),
        ["304"] = new("HTTP/1.1 304 Not Modified\r\nContent-Length: 2\r\n\r\n", "304"),
        ["own reason"] = new("HTTP/1.1 503 Back soon\r\n" + Sized, "503 hi"),
        ["no reason"] = new("HTTP/1.1 200\r\n" + Sized),
        ["hop-by-hop"] = new(Ok + HopByHop + "Upgrade: a\r\nTE: a\r\n" + Sized),
        ["cookies"] = new(Ok + "Set-Cookie: a=1, b\r\nA: 1\r\nset-cookie: c=2\r\nA: 2\r\nSet-Cookie: d=3\r\n" + Sized),
        ["HSTS"] = new(Ok + "Strict-Transport-Security: a\r\nStrict-Transport-Security: b\r\n" + Sized),
        ["white space"] = new(Ok + "A : \t1 \t\r\nB:\r\nC:1\r\n\t2\r\n 3\r\nServer:\r\n" + Sized),
        ["bare line feeds"] = new("HTTP/1.1 200 OK\nContent-Length: 2\n\nhi"),
        ["Latin-1"] = new(Ok + "A: \u00c3\u00a9\u00ff\r\nLocation: /\u00c3\u00a9\r\n" + Sized),
        ["CR and NUL"] = new(Ok + "A: 1\rB: 2\0x\r\n" + Sized),
        ["largest headers"] = new(WithHeadOf(64 << 10)),

        // These are odd, but where they end is defined.
        ["length and chunks"] = new(Ok + "Content-Length: 1\r\n" + Chunked + Chunks),
        ["length and coding"] = new(Ok + "Transfer-Encoding: identity\r\n" + Sized),
        ["chunked twice"] = new(Ok + "Transfer-Encoding: chunked\r\n" + Chunked + Chunks),
        ["equal lengths"] = new(Ok + "Content-Length: 2\r\n" + Sized, "502"),
        ["204 with chunks"] = new("HTTP/1.1 204 No Content\r\n" + Chunked, "204"),
        ["control character"] = new(Ok + "B: 1\r\nA: \u0001\r\n" + Sized, "502"),
    };

    private static readonly Dictionary<string, Case> s_final = new()
    {
        ["ends with the connection"] = new(Ok + "\r\nhi|close"),
        ["Connection: close"] = new(Ok + "Connection: a, Close\r\n" + Sized),
        ["HTTP/1.0"] = new("HTTP/1.0 200 OK\r\n" + Sized),
        ["HTTP/1.0 kept alive"] = new("HTTP/1.0 200 OK\r\nConnection: Keep-Alive\r\n" + Sized),
        ["HTTP/1.0 with chunks"] = new("HTTP/1.0 200 OK\r\nConnection: keep-alive\r\n" + Chunked + Chunks),
        ["conflicting lengths"] = new(Ok + "Content-Length: 1\r\n" + Sized, "502"),
        ["list of lengths"] = new(Ok + "Content-Length: 2, 2\r\n\r\nhi", "502"),
        ["negative length"] = new(Ok + "Content-Length: -2\r\n\r\nhi", "502"),
        ["huge length"] = new(Ok + "Content-Length: 18446744073709551618\r\n\r\nhi", "502"),
        ["surplus"] = new(Ok + Sized + Ok + Sized),
        ["surplus after chunks"] = new(Ok + Chunked + Chunks + Ok + Sized),
        ["HEAD with a body"] = new(Ok + Sized, "200", "HEAD"),
        ["304 with a body"] = new("HTTP/1.1 304 Not Modified\r\n" + Sized, "304"),
        ["no response"] = new("close", "502"),
        ["reset"] = new("reset", "502"),
        ["another protocol"] = new("SSH-2.0-OpenSSH\r\n", "502"),
        ["long status"] = new("HTTP/1.1 2000 OK\r\n" + Sized, "502"),
        ["CR in the reason"] = new("HTTP/1.1 200 O\rA: 1\r\n" + Sized, "502"),
        ["no colon"] = new(Ok + "A\r\n" + Sized, "502"),
        ["invalid name"] = new(Ok + "A B: 1\r\n" + Sized, "502"),
        ["oversized headers"] = new(WithHeadOf((64 << 10) + 1), "502"),
        ["endless header"] = new(Ok + "A: " + s_large, "502"),
        ["endless interim"] = new(string.Concat(Enumerable.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 3000)), "502"),
        ["truncated headers"] = new(Ok + "A: 1|close", "502"),
        ["missing body"] = new(Ok + "A: 1\r\nContent-Length: 2\r\n\r\n|close", "502"),
        ["truncated body"] = new(Ok + "Content-Length: 3\r\n\r\nhi|close", "aborted"),
        ["truncated chunks"] = new(Ok + Chunked + "2\r\nhi\r\n|close", "aborted"),
        ["invalid chunk size"] = new(Ok + Chunked + "0x2\r\nhi\r\n0\r\n\r\n", "502"),
        ["line feeds in chunks"] = new(Ok + Chunked + "2\nhi\n0\n\n", "502"),
        ["huge chunk size"] = new(Ok + Chunked + "10000000000000002\r\nhi\r\n0\r\n\r\n", "502"),
        ["endless chunk size"] = new(Ok + Chunked + "1;" + s_large, "502"),
        ["overlong chunk"] = new(Ok + Chunked + "1\r\nhi\r\n0\r\n\r\n", "502"),
        ["endless trailers"] = new(Ok + Chunked + "0\r\n" + string.Concat(Enumerable.Repeat("A: 1\r\n", 12000)), "502"),
    };

    public static MatrixTheoryData<string, bool> Responses => new(s_reusable.Keys.Concat(s_final.Keys), [false, true]);

    [Theory]
    [MemberData(nameof(Responses))]
    public async Task A_response_reaches_its_own_client_and_no_other(string name, bool http2)
    {
        var (script, expected, method) = s_reusable.GetValueOrDefault(name) ?? s_final[name];
        await using var proxy = await ScriptedProxy.StartAsync(script);

        Assert.Equal(expected, (await proxy.ObserveAsync(method + " /", http2)).Summary);

        await proxy.LoggedAsync(1);
        var first = Assert.Single(proxy.Backend.Requests).Connection;
        Assert.Equal(("200 /echo", "OK /  / Content-Length: 5 / "), await proxy.ObserveAsync("/echo", http2));
        Assert.Equal(s_reusable.ContainsKey(name), proxy.Backend.Requests.Last().Connection == first);
    }

    [Theory]
    [InlineData("GET /a/../%7Eb%2F?c=%20&d=\" HTTP/1.1\r\nHost: a:81\r\n", "Host: a:81")]
    [InlineData("GET http://a/b? HTTP/1.1\r\nHost: a\r\n", "GET /b? HTTP/1.1")]
    [InlineData("get / HTTP/1.1\r\nHost: a\r\n", "GET / HTTP/1.1")]
    [InlineData("GET / HTTP/1.1\r\nHost: a\r\nCookie: a=1\r\nCookie: b=2\r\n", "Cookie: a=1; b=2")]
    [InlineData("GET / HTTP/1.1\r\nHost: a\r\nA: \u00e9\r\n", "A: \u00e9")]
    [InlineData("GET / HTTP/1.1\r\nHost: a\r\nAccept: a,b;q=1\r\n" + HopByHop, "Accept: a,b;q=1")]
    public async Task Backends_get_the_request_without_the_headers_of_its_connection(string request, string line)
    {
        await using var proxy = await ScriptedProxy.StartAsync(Ok + Sized);
        using var client = await SendAsync(proxy, request);
        await proxy.LoggedAsync(1);

        var lines = Assert.Single(proxy.Backend.Requests).Lines;
        Assert.Contains(line, lines);
        Assert.DoesNotContain(lines, sent =>
            sent.Split(':')[0] is "Connection" or "Keep-Alive" or "Proxy-Authorization"
        );
    }

    // Sporadic 502s: https://github.com/kubernetes/ingress-nginx/issues/3099
    [Fact]
    public async Task A_request_that_is_unread_when_its_idle_connection_ends_is_sent_again()
    {
        await using var proxy = await ScriptedProxy.StartAsync($"{Ok}{Sized}|peek|close");

        Assert.Equal("hi", await proxy.Visitor.AskAsync("/"));
        Assert.Equal("/echo", await proxy.Visitor.AskAsync("/echo"));

        Assert.Equal([1, 2], proxy.Backend.Requests.Select(request => request.Connection));
    }

    [Fact]
    public async Task A_backend_that_closes_connections_unannounced_gets_each_request_once()
    {
        await using var proxy = await ScriptedProxy.StartAsync($"{Ok}{Sized}|close");

        for (var i = 0; i < 300; i++)
        {
            Assert.Equal("hi", await proxy.Visitor.AskAsync("/"));
        }

        Assert.Equal(300, proxy.Backend.Requests.Count);
    }

    [Theory]
    [InlineData(null, 2)]
    [InlineData(0, 1)]
    public async Task A_reset_of_a_reused_connection_is_retried_once_at_most(int? attempts, int arrivals)
    {
        var retry = attempts is { } count ? new RetryPolicy(count, [], TimeSpan.Zero) : null;
        await using var proxy = await ScriptedProxy.StartAsync("reset", retry: retry);
        await proxy.Visitor.AskAsync("/echo");
        proxy.Backend.Requests.Clear();

        Assert.Equal("502", await proxy.Visitor.AskAsync("/"));
        Assert.Equal(arrivals, proxy.Backend.Requests.Count);
    }

    [Theory]
    [InlineData("close")]
    [InlineData("reset")]
    [InlineData("HTTP/1.1 408 Request Timeout\r\n" + Sized)]
    public async Task What_arrives_on_an_idle_connection_is_not_the_next_response(string late)
    {
        await using var proxy = await ScriptedProxy.StartAsync($"{Ok}{Sized}|wait|{late}");
        Assert.Equal("hi", await proxy.Visitor.AskAsync("/"));
        await proxy.LoggedAsync(1);
        proxy.Backend.Proceed.Release();
        await Eventually.HoldsAsync(() => proxy.Backend.LastStep == late, "it has been sent");

        Assert.Equal("/echo", await proxy.Visitor.AskAsync("/echo"));
        Assert.Equal("status=200 tries=1", await proxy.LoggedAsync(2));
    }

    [Fact]
    public async Task A_stream_is_flushed_as_it_arrives_and_ends_when_the_client_leaves()
    {
        await using var proxy = await ScriptedProxy.StartAsync($"{Ok}{Chunked}9\r\none\n|wait|two\n");
        using var deadline = Eventually.Deadline();
        using (var client = await SendAsync(proxy))
        {
            using var reader = new StreamReader(client.GetStream());
            await Eventually.HoldsAsync(async () => await reader.ReadLineAsync(deadline.Token) == "one", "one arrives");
            proxy.Backend.Proceed.Release();
            await Eventually.HoldsAsync(async () => await reader.ReadLineAsync(deadline.Token) == "two", "two arrives");
        }

        await Eventually.HoldsAsync(() => proxy.Backend.Closed == 1, "the backend's connection is closed");
        Assert.Equal("status=200 tries=1", await proxy.LoggedAsync(1));
    }

    [Fact]
    public async Task A_client_that_leaves_before_the_response_closes_the_connection()
    {
        await using var proxy = await ScriptedProxy.StartAsync("");
        using (await SendAsync(proxy))
        {
            await Eventually.HoldsAsync(() => !proxy.Backend.Requests.IsEmpty, "the request arrives");
        }

        await Eventually.HoldsAsync(() => proxy.Backend.Closed == 1, "the backend's connection is closed");
        Assert.Equal("status=499 tries=1", await proxy.LoggedAsync(1));
    }

    [Fact]
    public async Task A_silent_backend_runs_into_the_idle_timeout()
    {
        await using var proxy = await ScriptedProxy.StartAsync("", TimeSpan.FromMilliseconds(50));

        Assert.Equal("504", await proxy.Visitor.AskAsync("/"));
    }

    [Theory]
    [InlineData(Sized, 1)]
    [InlineData("Content-Length: 2\r\n\r\nh|wait|i", 2)]
    public async Task A_retry_reuses_a_connection_only_after_the_whole_error_page(string page, int connection)
    {
        var retry = new RetryPolicy(1, [503], TimeSpan.Zero);
        await using var proxy = await ScriptedProxy.StartAsync("HTTP/1.1 503 No\r\n" + page, retry: retry);
        using var client = await SendAsync(proxy);

        await Eventually.HoldsAsync(() => proxy.Backend.Requests.Count == 2, "the request is repeated");
        Assert.Equal(connection, proxy.Backend.Requests.Last().Connection);
    }

    [Fact]
    public async Task An_upgrade_that_nobody_asked_for_is_refused()
    {
        await using var proxy = await ScriptedProxy.StartAsync("HTTP/1.1 101 Switching\r\n\r\n");

        Assert.Equal("502", await proxy.Visitor.AskAsync("/"));
        await Eventually.HoldsAsync(() => proxy.Backend.Closed == 1, "the backend's connection is closed");
    }

    [Fact]
    public async Task Concurrent_clients_get_their_own_responses()
    {
        await using var proxy = await ScriptedProxy.StartAsync("");

        await Parallel.ForAsync(0, 2000, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (i, _) =>
        {
            var path = $"/echo/{s_large.AsSpan(i, 3 * i)}";
            Assert.Equal("200 " + path, (await proxy.ObserveAsync(path, http2: i % 2 == 0)).Summary);
        });

        Assert.Equal(2000, proxy.Backend.Requests.Count);
    }

    private static string KnownFields() =>
        string.Concat(
            typeof(HeaderNames)
                .GetFields()
                .Select(name => (string)name.GetValue(null)!)
                .Where(name => name is not ([':', ..] or "Content-Length" or "Transfer-Encoding"))
                .Select(name => $"{name}: 1\r\n")
        );

    private static string Chunk(char[] data) => $"{data.Length:x}\r\n{new string(data)}\r\n";

    private static string WithHeadOf(int bytes) => $"{Ok}A: ".PadRight(bytes - Sized.Length, 'a') + "\r\n" + Sized;

    private static async Task<TcpClient> SendAsync(ScriptedProxy proxy, string head = "GET / HTTP/1.1\r\nHost: a\r\n")
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, proxy.Visitor.Port, Rig.Token);
        await client.GetStream().WriteAsync(Encoding.Latin1.GetBytes(head + "\r\n"), Rig.Token);
        return client;
    }

    private sealed record Case(string Script, string Expected = "200 hi", string Method = "GET");
}
