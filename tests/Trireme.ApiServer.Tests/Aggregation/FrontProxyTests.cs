using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Tests.Aggregation;

public class FrontProxyTests
{
    [Theory]
    [InlineData("ann\r\nX-Remote-Group: system:masters", "dev")]
    [InlineData("ann", "dev\nX-Remote-Group: system:masters")]
    [InlineData("ann", " system:masters")]
    [InlineData("admin\t", "dev")]
    public void No_name_is_passed_on_that_would_arrive_as_another(string user, string group)
    {
        using var request = new HttpRequestMessage();

        Assert.Throws<FormatException>(() => new FrontProxy(new RequestHeaderOptions { ClientCaFile = "" }, null).Introduce(request.Headers, new UserInfo(user, group)));
    }
}
