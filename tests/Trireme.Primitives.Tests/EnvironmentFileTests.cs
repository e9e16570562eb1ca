namespace Trireme.Primitives.Tests;

public sealed class EnvironmentFileTests
{
    [Fact]
    public void Values_stay_text() =>
        Assert.Equal(
            new Dictionary<string, string>
            {
                ["A"] = "$(id) # x=y",
                ["B"] = " b ",
                ["C"] = "",
            },
            EnvironmentFile.Parse("\uFEFF# note\r\nA=$(id) # x=y\r\n\r\nexport B = ' b '\nC=", "file")
        );

    [Theory]
    [InlineData("A=1\nhunter2")]
    [InlineData("A=1\nB=hunter2\0")]
    [InlineData("A=1\nB: hunter2")]
    public void An_error_names_the_line_and_hides_its_text(string text) =>
        Assert.Equal(
            "line 2 of file must be NAME=VALUE",
            Assert.Throws<ConfigurationException>(() => EnvironmentFile.Parse(text, "file")).Message
        );
}
