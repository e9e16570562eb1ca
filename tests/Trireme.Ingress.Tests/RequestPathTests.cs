using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Tests;

public class RequestPathTests
{
    [Theory]
    [InlineData("/", "/", "/")]
    [InlineData("/.well-known/a/", "/.well-known/a/", "/.well-known/a/")]
    [InlineData("/a/../b/./c/..", "/b/", "/b/")]
    [InlineData("/../%2e%2E/%61dmin", "/admin", "/admin")]
    [InlineData("/a%2fb%20c%252e", "/a%2Fb%20c%252e", "/a/b%20c%252e")]
    [InlineData("//a;v=1\\b//", "//a;v=1\\b//", "/a/b/")]
    public void A_path_has_one_form_and_one_loose_reading(string raw, string text, string loose)
    {
        Assert.True(RequestPath.TryParse(raw, out var path));
        Assert.Equal(new RequestPath(text, loose), path);
    }

    [Theory]
    [InlineData("")]
    [InlineData("*")]
    [InlineData("/a/..%2fb")]
    [InlineData("/a/..;/b")]
    [InlineData("/a/%2e%2e%5Cb")]
    [InlineData("/a%")]
    [InlineData("/a%2")]
    [InlineData("/a%zz")]
    [InlineData("/a HTTP/1.1\r\n")]
    [InlineData("/a#b")]
    public void What_a_backend_might_read_as_a_way_out_is_no_path(string raw) => Assert.False(RequestPath.TryParse(raw, out _));

    [Fact]
    public void A_written_path_is_escaped_as_clients_send_it()
    {
        Assert.True(RequestPath.TryParseWritten("/ä b?\r", out var path));
        Assert.Equal("/%C3%A4%20b%3F%0D", path.Text);
    }
}
