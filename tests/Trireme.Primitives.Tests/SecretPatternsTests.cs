namespace Trireme.Primitives.Tests;

public sealed class SecretPatternsTests
{
    // A quadratic pattern would need hours for each of these.
    [Theory]
    [InlineData("", "-")]
    [InlineData("", "--key")]
    [InlineData("", "eyJ-")]
    [InlineData("", "://a")]
    [InlineData("", "a?a")]
    [InlineData("", "token=\\")]
    [InlineData("token", "\\")]
    [InlineData("Bearer", " ")]
    [InlineData("-----BEGIN ", "PRIVATE KEY")]
    [InlineData("args", ":")]
    public async Task Repetitive_text_does_not_stall_redaction(string start, string unit)
    {
        var stop = TestContext.Current.CancellationToken;
        var text = start + string.Concat(Enumerable.Repeat(unit, 1_000_000 / unit.Length)) + " ; --db-password hunter";

        var redacting = Task.Run(() => SecretPatterns.Redact(SecretPatterns.RedactKeys(text)), stop);

        var redacted = await redacting.WaitAsync(TimeSpan.FromSeconds(30), stop);
        Assert.EndsWith("--db-password [redacted]", redacted, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"code":"QuotaExceeded"},""")]
    [InlineData("无法连接到数据库，")]
    public void A_long_message_without_spaces_keeps_its_start(string part)
    {
        var cut = SecretPatterns.Truncate(string.Concat(Enumerable.Repeat(part, 100)), 400);

        Assert.StartsWith(part, cut, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"password":"ZZ,ZZ","url":"postgres://app:ZZ,ZZ@db"}""")]
    [InlineData("postgres://app:ZZZZZZ@db/shop")]
    [InlineData("password=\"ZZ ZZ ZZ\"")]
    [InlineData("password='ZZ ZZ ZZ'")]
    [InlineData("Bearer ZZZZZZZZZZ")]
    [InlineData("AKIAZZZZZZZZZZZZZZZZ")]
    [InlineData("x-eyJZZZZ-ZZZZ.ZZ.ZZ")]
    [InlineData("-----BEGIN PRIVATE KEY-----\nZZ\nZZ\n-----END PRIVATE KEY-----")]
    public void No_cut_reveals_part_of_a_credential(string credential)
    {
        var text = $"saw {credential} today";
        for (var length = 5; length <= text.Length; length++)
        {
            var cut = SecretPatterns.Truncate(text, length);

            Assert.InRange(cut.Length, 5, length);
            Assert.DoesNotContain('Z', SecretPatterns.RedactCredentials(SecretPatterns.RedactKeys(cut)));
        }
    }
}
