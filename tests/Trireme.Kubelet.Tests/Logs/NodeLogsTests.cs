using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using Trireme.Client.Access;
using Trireme.Kubelet.Logs;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Logs;

public sealed class NodeLogsTests : IDisposable
{
    private const string First = "2020-01-01T10:00:00Z started a\n";
    private const string Second = "2020-01-01T11:00:00Z started b\n";
    private const string Third = "2020-01-01T12:00:00Z stopped a\n";

    private readonly TempDirectory _directory = new();

    public NodeLogsTests()
    {
        Directory.CreateDirectory(_directory["log/pods"]);
        File.WriteAllText(_directory["log/pods/<b>.log"], First);
        File.WriteAllText(_directory["log/audit.log"], Second);
        File.WriteAllText(_directory["audit.log"], "request bodies");
        File.WriteAllText(_directory["kubelet.log.1"], First);
        File.WriteAllText(_directory["kubelet.log"], Second + Third);
        File.CreateSymbolicLink(_directory["log/inside"], _directory["log/pods/<b>.log"]);
        File.CreateSymbolicLink(_directory["log/outside"], _directory.Path);
        File.CreateSymbolicLink(_directory["log/loop"], _directory["log/loop/x"]);
    }

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("pods", "", "<!doctype html>\n<pre>\n<a href=\"pods/%3Cb%3E.log\">&lt;b&gt;.log</a>\n</pre>\n")]
    [InlineData("inside", "", First)]
    [InlineData("", "?query=/inside", First)]
    [InlineData("", "?query=audit", Second)]
    [InlineData("", "?query=kubelet", First + Second + Third)]
    [InlineData("", "?query=kubelet&tailLines=1", Third)]
    [InlineData("", "?query=kubelet&tailLines=1&pattern=sta.ted", Second)]
    [InlineData("", "?query=kubelet&sinceTime=2020-01-01T10:30:00Z&untilTime=2020-01-01T10:30:00.5-01:00", Second)]
    [InlineData("", "?query=kubelet&boot=0", "")]
    public async Task Files_and_services_are_served(string path, string query, string expected) =>
        Assert.Equal((200, expected), await GetAsync(path, query));

    [Theory]
    [InlineData("outside/audit.log", "", 404)]
    [InlineData("loop", "", 404)]
    [InlineData("missing", "", 404)]
    [InlineData("", "?query=../audit.log", 404)]
    [InlineData("", "?query", 400)]
    [InlineData("", "?query=--all", 400)]
    [InlineData("", "?query=/inside&tailLines=1", 400)]
    [InlineData("", "?query=kubelet&tailLines=-1", 400)]
    [InlineData("", "?query=kubelet&pattern=(", 400)]
    [InlineData("", "?query=kubelet&sinceTime=yesterday", 400)]
    [InlineData("", "?query=kubelet&boot=-1", 400)]
    [InlineData("pods", "?query=kubelet", 406)]
    public async Task Bad_requests_are_refused(string path, string query, int code) =>
        Assert.Equal(code, (await GetAsync(path, query)).Code);

    [Fact]
    public void Filters_become_single_arguments_of_journalctl()
    {
        var parameters = QueryHelpers.ParseQuery("query=ssh&boot=-1&pattern=-a b&sinceTime=1970-01-01T00:01:00Z");

        var arguments = NodeLogQuery.Parse(new QueryCollection(parameters)).JournalArguments("ssh");

        Assert.Equal(["--unit=ssh", "--since=@60", "--boot=-1", "--grep=-a b"], arguments.Skip(3));
    }

    [Fact]
    public void Logs_have_their_own_permission() =>
        Assert.Equal(("get", "log"), NodeAccess.RightFor("GET", "/logs/syslog"));

    private async Task<(int Code, string Body)> GetAsync(string path, string query)
    {
        using var body = new MemoryStream();
        var http = new DefaultHttpContext
        {
            Request =
            {
                Method = "GET",
                Path = "/logs/" + path,
                QueryString = new(query),
            },
            Response = { Body = body },
        };
        await new NodeLogs(_directory["log"], _directory.Path).HandleAsync(http, path);
        return (http.Response.StatusCode, Encoding.UTF8.GetString(body.ToArray()));
    }
}
