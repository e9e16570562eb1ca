using System.Globalization;
using Trireme.Api.Models;

namespace Trireme.Api.Tests.Models;

public sealed class KubernetesTimeTests
{
    [Fact]
    public void Times_are_written_in_utc_and_truncated()
    {
        var time = new DateTimeOffset(987, 1, 2, 5, 4, 5, TimeSpan.FromHours(2)).AddTicks(9_999_999);

        Assert.Equal("0987-01-02T03:04:05Z", KubernetesTime.Format(time));
        Assert.Equal("0987-01-02T03:04:05.999999Z", KubernetesTime.FormatMicro(time));
    }

    [Fact]
    public void The_fast_parser_agrees_with_the_general_one_on_valid_and_damaged_times()
    {
        const string Damage = "0123456789-+:.,TZtz ";
        var random = new Random(34);
        for (var round = 0; round < 20_000; round++)
        {
            var time = new DateTimeOffset(random.NextInt64(DateTime.MaxValue.Ticks), TimeSpan.Zero);
            var text = (round % 2 == 0 ? KubernetesTime.Format(time) : KubernetesTime.FormatMicro(time)).ToCharArray();
            for (var changes = random.Next(3); changes > 0; changes--)
            {
                text[random.Next(text.Length)] = Damage[random.Next(Damage.Length)];
            }

            var isValid = DateTimeOffset.TryParse(
                text,
                CultureInfo.InvariantCulture,
                DateTimeStyles.AssumeUniversal,
                out var expected
            );

            Assert.Equal(isValid, KubernetesTime.TryParseLenient(new string(text), out var actual));
            Assert.Equal((expected, expected.Offset), (actual, actual.Offset));
        }
    }
}
